import WiberAuth
package import WiberBase
import WiberLog
package import WiberMeta
package import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Carries admin commands to the leader of a group, and tracks their outcome.
///
/// On the node that receives an admin command, the router sends it to the leader and emits one
/// `adminDone` effect with the command's token. On the meta leader, it queues, validates and
/// proposes the command. On a topic's leader, it passes the command to the delegate.
///
/// A command advances at the end of the turn in which its group changes. The sweep only handles
/// retries and timeouts.
package final class CommandRouter {
    let shard: ShardContext
    private let log: LogScheduler
    let disk: DiskHealth
    let peers: PeerTable
    private let links: PeerTransport
    let groups: GroupTable
    let meta: MetaStore
    private let discovery: Discovery
    private let readiness: Readiness
    let leadership: Leadership
    let placement: TopicPlacement
    let reports: TopicReports
    let quotas: AccountQuotas
    private let barrier: ApplyBarrier
    private let levels: FeatureLevels
    unowned var delegate: (any ClusterDelegate)?
    /// Returns why the settings of a restore or a standby are refused, by the rules of a higher layer.
    package var refusalOfImport: (MetaCommand) -> String? = { _ in nil }

    /// The maximum number of admin commands in progress on one node.
    package static let tasksMax = 64
    private static let commandTimeout = Instant.Span.seconds(5)
    /// The maximum size of a meta command, in bytes.
    ///
    /// An update contains a topic's configuration twice, and an entry is limited to 1 MiB.
    private static let metaCommandMax = 256 << 10
    /// The time after which the meta leader returns a queued command to its sender.
    private static let queueTimeout = Instant.Span.seconds(1)
    /// The request ID of a command that wants no reply; no token has this value.
    private static let untrackedRequest: UInt64 = 0

    static let commandUnknown =
        "The leader changed before it replied, so the command may or may not take effect."
        + " Check `wiber topic ls` or `wiber cluster status`, and run it again if necessary."

    private static let purgeTimeoutText =
        "The messages are still being removed, or the leader changed. Watch the message"
        + " count in `wiber topic info`, and run the command again if it stops falling."

    /// The admin commands in progress, by token.
    var adminTasks: [UInt64: AdminTask] = [:]
    /// The tokens of the commands that await a remote leader's reply, by request ID.
    private var tokenOfRequest: [UInt64: UInt64] = [:]
    private var queue = CommandQueue()

    init(
        _ lower: ClusterDependencies,
        _ meta: MetaStore,
        _ discovery: Discovery,
        _ readiness: Readiness,
        _ leadership: Leadership,
        _ placement: TopicPlacement,
        _ reports: TopicReports,
        _ quotas: AccountQuotas,
        _ barrier: ApplyBarrier,
        _ levels: FeatureLevels
    ) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        peers = lower.transport.peers
        links = lower.transport.links
        groups = lower.replicas.groups
        self.meta = meta
        self.discovery = discovery
        self.readiness = readiness
        self.leadership = leadership
        self.placement = placement
        self.reports = reports
        self.quotas = quotas
        self.barrier = barrier
        self.levels = levels
    }

    // MARK: Submitting commands

    /// Starts an admin command for the meta log.
    ///
    /// A command that creates, updates or deletes a topic ends once all live nodes have applied it.
    package func begin(_ token: UInt64, _ command: MetaCommand) {
        if let text = refusalOfImport(command) ?? placement.refusal(ofTiering: command) {
            return shard.refuse(token, text)
        }
        adminTasks[token] = AdminTask(
            work: .command(.meta, levels.adapted(command).encoded),
            deadline: shard.now + Self.commandTimeout,
            awaitsAllNodes: command.changesOnlyTopic,
            nextAttempt: shard.now
        )
        advance(token)
    }

    /// Starts an admin command that commits the encoded `command` to a group's log.
    package func begin(_ token: UInt64, _ command: [UInt8], _ group: GroupID) {
        start(token, .command(group, command), within: Self.commandTimeout)
    }

    /// Sends an encoded command to a group's leader, without tracking it.
    ///
    /// The command may be lost. The caller repeats it until its effect is visible.
    package func send(_ command: [UInt8], _ group: GroupID) {
        guard let slot = groups.slotOfGroup[group] else { return }
        if groups[slot].isLeader { return accept(command, slot, .untracked) }
        guard let leader = groups[slot].leader, let peerIndex = peers.index(of: leader),
            peers[peerIndex].openLink != nil
        else { return }
        let request = CommandRequest(request: Self.untrackedRequest, group: group, command: command)
        links.send(.commandRequest(request), to: peerIndex)
    }

    /// Retries, completes or times out each admin command in progress.
    package func sweep() {
        proposeQueued()
        for token in adminTasks.keys.sorted() { advance(token) }
    }

    /// Advances the admin commands of a group, which may have a new leader or new entries.
    package func endTurn(of slot: GroupSlot) {
        guard !adminTasks.isEmpty else { return }
        let id = groups[slot].id
        for token in adminTasks.keys.sorted() {
            switch adminTasks[token]?.work {
            case .command(id, _), .transfer(id, _): advance(token)
            case .command, .transfer, .balance, .balancingMoves, nil: break
            }
        }
    }

    /// Handles a remote leader's reply to a command of this node.
    package func receive(_ reply: CommandReply, from node: NodeID) {
        guard let token = tokenOfRequest.removeValue(forKey: reply.request) else { return }
        handleReply(token, reply.status, reply.index, reply.text)
    }

    /// Registers an admin command and makes its first attempt.
    func start(_ token: UInt64, _ work: AdminTask.Work, within wait: Instant.Span) {
        adminTasks[token] = AdminTask(
            work: work,
            deadline: shard.now + wait,
            nextAttempt: shard.now
        )
        advance(token)
    }

    /// Ends an admin command and reports its outcome.
    func finish(_ token: UInt64, _ outcome: AdminOutcome) {
        guard let task = adminTasks.removeValue(forKey: token) else { return }
        if case .sent(let request?) = task.stage { tokenOfRequest[request] = nil }
        shard.finishCommand(token, outcome)
    }

    private func advance(_ token: UInt64) {
        guard let task = adminTasks[token] else { return }
        switch task.work {
        case .command(let group, let command): advanceCommand(token, group, command)
        case .transfer(let group, let target): advanceTransfer(token, group, to: target)
        case .balancingMoves: advanceBalancingMoves(token, task)
        case .balance(let targets, let outcome): advanceLeaderChanges(token, targets, outcome)
        }
    }

    /// Sends a command to the leader, times it out, or completes it once this node has applied it.
    private func advanceCommand(_ token: UInt64, _ group: GroupID, _ command: [UInt8]) {
        guard let task = adminTasks[token] else { return }
        guard let slot = groups.slotOfGroup[group] else {
            return finish(token, .refused("The topic was deleted while the command was running."))
        }
        switch task.stage {
        case .waiting:
            guard !shard.diskPace.isOverdue(task.deadline, at: shard.now) else {
                let text = group == .meta ? metaTimeoutText : topicTimeoutText(slot)
                return finish(token, .late(text))
            }
            guard task.nextAttempt <= shard.now else { return }
            sendToLeader(token, command, slot)
        case .sent:
            guard shard.diskPace.isOverdue(task.deadline, at: shard.now) else { return }
            finish(token, .late(group == .meta ? Self.commandUnknown : Self.purgeTimeoutText))
        case .spreading: break
        case .decided(let outcome, let index):
            // Wait until the effect is visible on this node. If this node lags, reply at the
            // deadline.
            if groups[slot].visible >= index || groups[slot].raft == nil
                || shard.diskPace.isOverdue(task.deadline, at: shard.now)
            {
                finish(token, outcome)
            }
        }
    }

    private func sendToLeader(_ token: UInt64, _ command: [UInt8], _ slot: GroupSlot) {
        if groups[slot].isLeader {
            adminTasks[token]?.stage = .sent(request: nil)
            return accept(command, slot, .local(token: token))
        }
        guard let leader = groups[slot].leader, let peerIndex = peers.index(of: leader),
            peers[peerIndex].openLink != nil, peers[peerIndex].accepts(command.count),
            peers[peerIndex].incoming != nil  // The reply arrives on the incoming link.
        else { return }
        let request = shard.token()
        tokenOfRequest[request] = token
        adminTasks[token]?.stage = .sent(request: request)
        let group = groups[slot].id
        links.send(
            .commandRequest(CommandRequest(request: request, group: group, command: command)),
            to: peerIndex
        )
    }

    /// Handles the leader's reply to an admin command of this node.
    private func handleReply(
        _ token: UInt64,
        _ status: CommandReply.Status,
        _ index: LogIndex,
        _ text: String
    ) {
        switch status {
        case .done where adminTasks[token]?.awaitsAllNodes == true:
            adminTasks[token]?.stage = .spreading
            barrier.wait(for: index) { [unowned self] in decide(token, .done, at: index) }
        case .done: decide(token, .done, at: index)
        case .refused: decide(token, .refused(text), at: index)
        case .unknown: finish(token, .late(Self.commandUnknown))
        case .notNow:
            adminTasks[token]?.stage = .waiting
            adminTasks[token]?.nextAttempt = shard.now + .milliseconds(50)
        }
    }

    /// Ends a command with `outcome` at the end of the turn in which `index` is applied.
    private func decide(_ token: UInt64, _ outcome: AdminOutcome, at index: LogIndex) {
        guard case .command(let group, _)? = adminTasks[token]?.work else { return }
        guard let slot = groups.slotOfGroup[group] else { return finish(token, outcome) }
        adminTasks[token]?.stage = .decided(outcome, at: index)
        groups.markDirty(slot)
    }

    /// The error for a command that no meta leader accepted in time.
    var metaTimeoutText: String {
        // The node's problem can name a topic or a file of another account.
        let problem = shard.accounts.hasTenants ? nil : readiness.writeProblem()
        let reason = problem ?? "the meta leader is busy or unreachable"
        return "Nothing was changed. Try again when `wiber cluster status` shows a leader."
            + " Reason: \(reason)"
    }

    private func topicTimeoutText(_ slot: GroupSlot) -> String {
        guard let leader = groups[slot].leader else { return groups.noLeaderText(slot) }
        return
            "Nothing was changed. The topic's leader, \(peers.name(of: leader)), is busy, out of"
            + " disk space, or transferring leadership. Check `wiber cluster status`, then try"
            + " again."
    }

    // MARK: Accepting commands as the leader

    /// Handles another node's command for a group that this node is believed to lead.
    package func receive(_ request: CommandRequest, from node: NodeID) {
        let origin: CommandOrigin =
            request.request == Self.untrackedRequest
            ? .untracked : .peer(node, request: request.request)
        guard let slot = groups.slotOfGroup[request.group], groups[slot].isLeader else {
            return answer(origin, .notNow)
        }
        accept(request.command, slot, origin)
    }

    /// Tells the sender of a command its outcome.
    ///
    /// `index` is the command's entry, for `done`. For `refused`, `text` is the reason for the user,
    /// and the sender applies `index` before it reports the refusal.
    package func answer(
        _ origin: CommandOrigin,
        _ status: CommandReply.Status,
        at index: LogIndex = .zero,
        text: String = ""
    ) {
        switch origin {
        case .untracked: break
        case .local(let token): handleReply(token, status, index, text)
        case .peer(let node, let request):
            guard let peerIndex = peers.index(of: node) else { return }
            let reply = CommandReply(request: request, status: status, index: index, text: text)
            links.send(.commandReply(reply), to: peerIndex)
        }
    }

    /// Whether commands wait for their turn on this node, the meta leader.
    var hasQueued: Bool { queue.count > 0 }

    /// Proposes the oldest queued command that is valid, if all earlier entries are applied.
    ///
    /// Commands go back to their senders if this node no longer leads, or if they have waited too
    /// long. This must not be called while the effects of a Raft step are being processed.
    func proposeQueued() {
        while let entry = queue.first {
            let isOverdue = shard.now.since(entry.since) > Self.queueTimeout
            let mayPropose = meta.mayDecide && !discovery.awaitsFounders
            guard isOverdue || !acceptsCommands || mayPropose else { return }
            _ = queue.popFirst()
            if acceptsCommands, mayPropose {
                propose(Self.decode(entry.command), entry.origin)
            } else {
                answer(entry.origin, .notNow)
            }
        }
    }

    private var acceptsCommands: Bool { meta.isLeading && meta.state.isFormed && !shard.isStopping }

    /// Queues a command on the meta leader.
    ///
    /// A topic's commands go to the delegate.
    private func accept(_ bytes: [UInt8], _ slot: GroupSlot, _ origin: CommandOrigin) {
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
        guard acceptsCommands else { return answer(origin, .notNow) }
        if let command = Self.decode(bytes), Self.isIndependent(command) {
            return isOutdated(command) ? answer(origin, .notNow) : propose(command, origin)
        }
        guard queue.append(CommandQueue.Entry(command: bytes, origin: origin, since: shard.now))
        else { return answer(origin, .notNow) }
        groups.markDirty(slot)
    }

    private static func decode(_ bytes: [UInt8]) -> MetaCommand? {
        bytes.withUnsafeBytes { raw in
            var reader = ByteReader(raw)
            return try? MetaCommand.decode(&reader)
        }
    }

    /// Validates and proposes a command; `nil` is one that could not be decoded.
    private func propose(_ requested: MetaCommand?, _ origin: CommandOrigin) {
        let slot = GroupSlot.meta
        guard let command = requested.flatMap(resolve) else {
            let text =
                "The leader does not support this command. It may be running an older version."
            return answer(origin, .refused, text: text)
        }
        if let text = meta.state.refusal(of: command) ?? refusal(ofNew: command) {
            return answer(origin, .refused, at: groups[slot].applied, text: text)
        }
        if let (account, cause) = quotas.refusal(of: command) {
            shard.tenancy.noteRefusal(by: cause.limit, in: account)
            return answer(origin, .refused, at: groups[slot].applied, text: cause.text)
        }
        guard command.level <= meta.state.level else {
            if levels.isAboutToReach(command.level) { return answer(origin, .notNow) }
            let text =
                "This command needs feature level \(command.level), but the cluster is at"
                + " level \(meta.state.level). Run `wiber cluster status` to see what blocks the"
                + " upgrade."
            return answer(origin, .refused, text: text)
        }
        // Every node proposes a JWT that a client has pushed.
        if case .storeAccount(let record) = command, meta.state.accounts[record.name] == record {
            return answer(origin, .done, at: groups[slot].applied)
        }
        meta.propose(command)
        guard let index = groups[slot].raft?.lastIndex else { return }
        if index <= groups[slot].applied { return answer(origin, .done, at: index) }
        delegate?.awaitCommit(of: index, in: slot, for: origin)
    }

    /// Fills in the choices that the meta leader makes: the replica count and the nodes.
    ///
    /// - Returns: `nil` for internal commands, which other nodes may not request.
    private func resolve(_ command: MetaCommand) -> MetaCommand? {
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
            // A list of zeros asks the leader to choose that many nodes.
            let named = nodes.filter { $0 != .zero }
            guard named.isEmpty, !nodes.isEmpty else { return command }
            let record = meta.state.topic(group)
            let target = placement.place(
                replicas: nodes.count,
                on: record?.configuration.placement ?? TopicConfiguration.Placement(),
                keeping: record?.replicas ?? []
            )
            // With too few nodes, keep the zeros. Validation then refuses with an explanation.
            return target.count == nodes.count ? .resize(group, to: target) : command
        case .deleteTopic, .updateTopic, .move, .settled, .drain, .addNode, .removeNode,
            .restored, .abandonRestore, .promote, .tagNode, .claimTopic, .expireTopic,
            .storeAccount, .note, .failover:
            return command
        }
    }

    /// Whether a command may be proposed while earlier entries are still unapplied.
    ///
    /// This lets many idle topics be claimed and deleted at once.
    private static func isIndependent(_ command: MetaCommand) -> Bool {
        switch command {
        case .claimTopic, .expireTopic: true
        default: false
        }
    }

    /// Whether a command deletes an idle topic whose idle limit was removed, or may be about to be.
    ///
    /// An update is proposed only after all earlier entries are applied. An unapplied update can
    /// therefore only be the next entry.
    private func isOutdated(_ command: MetaCommand) -> Bool {
        guard case .expireTopic(let group, _) = command else { return false }
        let next = groups.meta.applied.next
        if let chunk = log.groups.chunk(.meta, at: next),
            case .updateTopic(group, from: _, to: _)? = MetaCommand(chunk)
        {
            return true
        }
        return !groups.meta.isTermCommitted
            || meta.state.topic(group)?.configuration.deleteAfterIdle == nil
    }

    /// The reason why a new topic cannot be created on its chosen nodes, or `nil`.
    private func refusal(ofNew command: MetaCommand) -> String? {
        guard case .createTopic(let topic, let nodes) = command,
            meta.state.group(named: topic.qualifiedName) == nil
        else { return nil }
        return placement.refusal(ofAnotherTopic: topic.qualifiedName)
            ?? placement.refusal(ofNew: topic, on: nodes)
    }

    // MARK: Metrics

    /// The number of admin commands in progress.
    package var taskCount: Int { adminTasks.count }

    var queueLimits: [QueueLimit] {
        [
            QueueLimit("commands", adminTasks.count, limit: Self.tasksMax),
            QueueLimit("commands for the meta log", queue.count, limit: CommandQueue.countMax),
        ]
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
