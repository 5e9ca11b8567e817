package import WiberBase
import WiberLog
package import WiberMeta
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTransport
package import WiberWire

/// Carries admin commands to the leader of a group, and tracks their outcome.
///
/// Commands on their way into the log of a group, whose leader may be another node.
package final class CommandRouter {
    let shard: ShardContext
    private let log: LogScheduler
    let disk: DiskHealth
    let peers: PeerTable
    private let links: PeerTransport
    let groups: GroupTable
    let meta: MetaStore
    private let readiness: Readiness
    let leadership: Leadership
    let placement: TopicPlacement
    let reports: TopicReports
    unowned var delegate: (any ClusterDelegate)?

    /// Commands that are under way, by their number.
    var adminTasks: [UInt64: AdminTask] = [:]
    /// Commands on their way to a leader, by the number of the request.
    private var commandRequests: [UInt64: UInt64] = [:]

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ readiness: Readiness,
        _ leadership: Leadership,
        _ placement: TopicPlacement,
        _ reports: TopicReports
    ) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        self.meta = meta
        self.readiness = readiness
        self.leadership = leadership
        self.placement = placement
        self.reports = reports
    }

    /// Sends a command that is sent again until what it says shows.
    package func send(_ command: [UInt8], _ group: GroupID) {
        guard let slot = groups.slotOfGroup[group] else { return }
        if groups[slot].isLeader { return take(command, slot, .nobody) }
        guard let leader = groups[slot].leader, let place = peers.index(of: leader),
            peers[place].openLink != nil
        else { return }
        let request = CommandRequest(request: shard.token(), group: group, command: command)
        links.send(.commandRequest(request), to: place)
    }

    /// Begins a command that a person waits for.
    package func begin(_ token: UInt64, _ command: MetaCommand) {
        begin(token, command.encoded, .meta)
    }

    package func begin(_ token: UInt64, _ command: [UInt8], _ group: GroupID) {
        adminTasks[token] = AdminTask(
            work: .command(group, command),
            deadline: shard.now + Self.commandWait,
            nextAsk: shard.now
        )
        advance(token)
    }

    /// Goes on with a command: hands it to the leader, or sees that this node has applied it.
    func advance(_ token: UInt64, _ group: GroupID, _ command: [UInt8]) {
        guard let task = adminTasks[token] else { return }
        guard let slot = groups.slotOfGroup[group] else {
            return end(token, .refused("The topic was deleted while the command was running."))
        }
        switch task.stage {
        case .waiting:
            guard !shard.diskPace.isOverdue(task.deadline, at: shard.now) else {
                let text = group == .meta ? commandUntaken : untakenText(slot)
                return end(token, .late(text))
            }
            guard task.nextAsk <= shard.now else { return }
            adminTasks[token]?.nextAsk = shard.now + .milliseconds(50)
            hand(token, command, slot)
        case .taken:
            guard shard.diskPace.isOverdue(task.deadline, at: shard.now) else { return }
            end(token, .late(group == .meta ? Self.commandUnknown : Self.purgeLate))
        case .committed(let index):
            // What was done shows here, too; a node that lags behind does not hold up the answer.
            if groups[slot].applied >= index || groups[slot].raft == nil
                || shard.diskPace.isOverdue(task.deadline, at: shard.now)
            {
                end(token, .done)
            }
        }
    }

    private func hand(_ token: UInt64, _ command: [UInt8], _ slot: Int) {
        if groups[slot].isLeader {
            adminTasks[token]?.stage = .taken(request: nil)
            return take(command, slot, .local(token: token))
        }
        guard let leader = groups[slot].leader, let place = peers.index(of: leader),
            peers[place].openLink != nil, peers[place].isWritable,
            peers[place].incoming != nil  // The answer comes on the lane that it opened.
        else { return }
        let request = shard.token()
        commandRequests[request] = token
        adminTasks[token]?.stage = .taken(request: request)
        let group = groups[slot].id
        links.send(
            .commandRequest(CommandRequest(request: request, group: group, command: command)),
            to: place
        )
    }

    package func receive(_ reply: CommandReply, from node: NodeID) {
        guard let token = commandRequests.removeValue(forKey: reply.request) else { return }
        commandAnswered(token, reply.status, reply.index, reply.text)
    }

    /// Goes on with a command that a leader has answered.
    private func commandAnswered(
        _ token: UInt64,
        _ status: CommandReply.Status,
        _ index: LogIndex,
        _ text: String
    ) {
        switch status {
        case .done:
            adminTasks[token]?.stage = .committed(index)
            advance(token)
        case .refused: end(token, .refused(text))
        case .unknown: end(token, .late(Self.commandUnknown))
        case .notNow: adminTasks[token]?.stage = .waiting
        }
    }

    /// Ends what a person waits for.
    func end(_ token: UInt64, _ outcome: AdminOutcome) {
        guard let task = adminTasks.removeValue(forKey: token) else { return }
        if case .taken(let request?) = task.stage { commandRequests[request] = nil }
        shard.emit(.adminDone(token, outcome))
    }

    private static let commandWait = Instant.Span.seconds(5)

    var commandUntaken: String {
        let reason = readiness.problem() ?? "the meta leader is busy or unreachable"
        return "Nothing was changed. Try again when `wiber cluster status` shows a leader."
            + " Reason: \(reason)"
    }

    private func untakenText(_ slot: Int) -> String {
        guard let leader = groups[slot].leader else { return groups.noLeaderText(slot) }
        return
            "Nothing was changed. The topic's leader, \(peers.name(of: leader)), is busy, out of"
            + " disk space, or transferring leadership. Check `wiber cluster status`, then try"
            + " again."
    }

    static let commandUnknown =
        "The leader changed before it replied, so the command may or may not take effect."
        + " Check `wiber topic ls` or `wiber cluster status`, and run it again if necessary."

    private static let purgeLate =
        "The messages are still being removed, or the leader changed. Watch the message"
        + " count in `wiber topic info`, and run the command again if it stops falling."

    package func receive(_ request: CommandRequest, from node: NodeID) {
        let origin = CommandOrigin.peer(node, request: request.request)
        guard let slot = groups.slotOfGroup[request.group], groups[slot].isLeader else {
            return answer(origin, .notNow)
        }
        take(request.command, slot, origin)
    }

    /// Puts a command into the log, unless it makes no sense or others are on their way.
    private func take(_ bytes: [UInt8], _ slot: Int, _ origin: CommandOrigin) {
        guard groups[slot].id == .meta else {
            delegate?.receivedTopicCommand(bytes, in: slot, from: origin)
            return
        }
        guard bytes.count <= Self.metaCommandMax else {
            return answer(
                origin,
                .refused,
                text: "The topic's subjects and description are too long in total. Shorten them."
            )
        }
        guard meta.isLeading, meta.state.isFormed, !shard.isStopping else {
            return answer(origin, .notNow)
        }
        let decoded = bytes.withUnsafeBytes { raw -> MetaCommand? in
            var reader = ByteReader(raw)
            return try? MetaCommand.decode(&reader)
        }
        guard let asked = decoded, let command = placed(asked) else {
            let text =
                "The leader does not support this command. It may be running an older version."
            return answer(origin, .refused, text: text)
        }
        guard meta.mayDecide || Self.standsAlone(command), !isOutdated(command) else {
            return answer(origin, .notNow)
        }
        if let text = meta.state.refusal(of: command) ?? refusal(ofNew: command) {
            return answer(origin, .refused, text: text)
        }
        guard command.level <= meta.state.level else {
            let text =
                "This command needs feature level \(command.level), but the cluster is at"
                + " level \(meta.state.level). Run `wiber cluster status` to see what blocks the"
                + " upgrade."
            return answer(origin, .refused, text: text)
        }
        meta.propose(command)
        guard let index = groups[slot].raft?.lastIndex else { return }

        if index <= groups[slot].applied { return answer(origin, .done, at: index) }
        delegate?.awaitCommit(of: index, in: slot, for: origin)
    }

    /// The longest command that meta's log takes: an update holds a topic's configuration twice, and an
    /// entry has room for 1 MiB.
    private static let metaCommandMax = 256 << 10

    /// Whether a command makes sense, or not, whatever others are on their way: many topics may be claimed
    /// at once.
    private static func standsAlone(_ command: MetaCommand) -> Bool {
        switch command {
        case .claimTopic, .expireTopic: true
        default: false
        }
    }

    /// Whether a topic would end by a limit that it has no more, or is about to lose.
    ///
    /// An update is proposed only once all before it is applied: it can only be the next entry.
    private func isOutdated(_ command: MetaCommand) -> Bool {
        guard case .expireTopic(let group, _) = command else { return false }
        let next = groups.meta.applied.next
        if let chunk = log.withStore({ $0.chunk(.meta, at: next) }),
            case .updateTopic(group, from: _, to: _)? = MetaCommand(chunk)
        {
            return true
        }
        return !groups.meta.isTermCommitted
            || meta.state.topic(group)?.configuration.deleteAfterIdle == nil
    }

    /// Why a topic is not made where it would be.
    private func refusal(ofNew command: MetaCommand) -> String? {
        guard case .createTopic(let topic, let nodes) = command,
            meta.state.group(named: topic.name) == nil
        else { return nil }
        return placement.refusal(ofAnotherTopic: topic.name)
            ?? placement.refusal(ofNew: topic, on: nodes)
    }

    /// A command as the leader puts it into the log; `nil` if it is none that others may ask for.
    private func placed(_ command: MetaCommand) -> MetaCommand? {
        switch command {
        case .form, .bindStore, .forgetNode, .moveNode, .announce, .raise, .markTestLevel:
            return nil
        case .recovered, .lostTopic: return nil
        case .createTopic(var topic, _):
            if topic.replicas == 0 {
                (topic.replicas, topic.replicaGoal) = (meta.defaultReplicas, .clusterDefault)
            }
            let nodes = placement.place(replicas: topic.replicas, on: topic.placement)
            return .createTopic(topic, replicas: nodes)
        case .resize(let group, let nodes):
            // Nodes that are not named: as many as there are zeros, the best ones.
            let named = nodes.filter { $0 != .zero }
            guard named.isEmpty, !nodes.isEmpty else { return command }
            let record = meta.state.topic(group)
            let target = placement.place(
                replicas: nodes.count,
                on: record?.configuration.placement ?? TopicConfiguration.Placement(),
                keeping: record?.replicas ?? []
            )
            // With too few of them the command is refused, with words.
            return target.count == nodes.count ? .resize(group, to: target) : command
        case .deleteTopic, .updateTopic, .move, .settled, .drain, .addNode, .removeNode,
            .restored, .tagNode, .claimTopic, .expireTopic:
            return command
        }
    }

    /// Tells who waits for a command what became of it.
    package func answer(
        _ origin: CommandOrigin,
        _ status: CommandReply.Status,
        at index: LogIndex = .zero,
        text: String = ""
    ) {
        switch origin {
        case .nobody: break
        case .local(let token): commandAnswered(token, status, index, text)
        case .peer(let node, let request):
            guard let place = peers.index(of: node) else { return }
            let reply = CommandReply(request: request, status: status, index: index, text: text)
            links.send(.commandReply(reply), to: place)
        }
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_admin_commands_under_way",
                "Admin commands in progress.",
                adminTasks.count
            )
        ]
    }
}
