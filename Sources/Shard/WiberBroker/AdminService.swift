package import WiberBase
import WiberCluster
import WiberJetStream
import WiberMeta
import WiberRaft
import WiberReplica
import WiberSettings
package import WiberShardContext
import WiberTopic
import WiberTransport

/// Validates admin commands, and passes each to the component that performs it.
///
/// Any node accepts any command. A command is identified by the host's token, and ends with exactly
/// one `.adminDone` effect.
package final class AdminService {
    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable
    private let meta: MetaStore
    private let readiness: Readiness
    private let lookups: TopicLookups
    private let commands: CommandRouter
    private let backups: Backups
    private let messages: MessageReader

    private var commandCount: UInt64 = 0

    init(_ lower: BrokerDependencies, _ backups: Backups, _ messages: MessageReader) {
        shard = lower.shard
        peers = lower.transport.peers
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        readiness = lower.cluster.readiness
        lookups = lower.cluster.lookups
        commands = lower.cluster.commands
        self.backups = backups
        self.messages = messages
    }

    /// Starts a command, or reports `.busy` if too many are in progress.
    package func submit(_ token: UInt64, _ command: AdminCommand, in account: AccountName) {
        commandCount += 1
        guard
            commands.taskCount + lookups.commandLookupCount < CommandRouter.tasksMax
                || command.isRead
        else {
            let text = "Too many admin commands are in progress. Try again in a moment."
            return shard.finishCommand(token, .busy(text))
        }
        // This node's metadata may be stale, so confirm it before reporting a missing topic.
        let isUnknown =
            command.topic.map { groups.slot(named: $0.utf8, in: account) == nil } ?? false
        guard isUnknown || command == .confirmState else {
            return perform(token, command, in: account)
        }
        lookups.lookUp(isCommand: !command.isRead) { [unowned self] result in
            switch result {
            case .current: perform(token, command, in: account)
            case .busy(let text): shard.finishCommand(token, .busy(text))
            case .late(let text): shard.finishCommand(token, .late(text))
            }
        }
    }

    // MARK: - Commands

    private func update(_ token: UInt64, _ record: TopicRecord, _ changes: TopicChanges) {
        let before = record.configuration
        let after = changes.applied(to: before)
        // A conflict that the topic already has must not prevent every other change.
        let conflict =
            StreamConfiguration.conflict(in: before) == nil
            ? StreamConfiguration.conflict(in: after) : nil
        let command = MetaCommand.updateTopic(record.group, from: before, to: after)
        begin(token, command, unless: changes.refusal(for: before) ?? conflict)
    }

    /// Starts a command, unless its settings break a rule.
    private func begin(_ token: UInt64, _ command: MetaCommand, unless problem: String?) {
        guard let problem else { return commands.begin(token, command) }
        // The metadata words some of the same rules better.
        let text =
            if case .updateTopic = command { meta.state.refusal(of: command) ?? problem } else {
                problem
            }
        shard.finishCommand(token, .refused(text))
    }

    private func perform(_ token: UInt64, _ command: AdminCommand, in account: AccountName) {
        switch command {
        case .transfer(let topic, let node): transfer(token, topic, in: account, to: node)
        case .balance: commands.balanceReplicas(token)
        case .balanceLeaders: commands.balanceLeaders(token, outcome: .done)
        case .createTopic(var topic):
            topic.account = account
            let conflict = topic.isRestoring ? nil : StreamConfiguration.conflict(in: topic)
            begin(token, .createTopic(topic, replicas: []), unless: conflict)
        case .updateTopic(let name, let changes):
            guard let record = topicID(name, in: account, token).flatMap(meta.state.topic) else {
                return
            }
            update(token, record, changes)
        case .deleteTopic(let name):
            guard let topic = topicID(name, in: account, token) else { return }
            commands.begin(token, .deleteTopic(topic))
        case .purge(let name, let before): send(token, name, in: account, .purge(before: before))
        case .keep(let name, let count): send(token, name, in: account, .keep(newest: count))
        case .purgeSubject(let name, let subject, let before, let keep):
            let purge = SubjectPurge(
                pattern: Array(subject.utf8),
                before: before ?? Sequence(.max),
                keep: keep
            )
            send(token, name, in: account, .purgeSubject(purge))
        case .remove(let name, let sequence): send(token, name, in: account, .remove(sequence))
        case .erase(let name, let sequence): send(token, name, in: account, .erase(sequence))
        case .moveTopic(let name, let nodes):
            guard let topic = topicID(name, in: account, token), let nodes = nodeIDs(nodes, token)
            else {
                return
            }
            let isResized = meta.state.topic(topic)?.configuration.replicas != nodes.count
            commands.begin(token, isResized ? .resize(topic, to: nodes) : .move(topic, to: nodes))
        case .setReplicas(let name, let count): setReplicas(token, name, in: account, count)
        case .beginBackup(let name):
            if let topic = topicID(name, in: account, token) {
                backups.begin(token, of: topic, isManaged: true)
            }
        case .readBackup(let session) where backups.isForeign(session, to: account):
            shard.refuse(token, "This backup has ended. Start a new one.")
        case .readBackup(let session): backups.read(token, session)
        case .endBackup(let session):
            if !backups.isForeign(session, to: account) { backups.end(session) }
            shard.finishCommand(token, .done)
        case .importBlock(let name, let block):
            importBlock(token, name, in: account, block)
        case .finishRestore(let name):
            guard let topic = topicID(name, in: account, token) else { return }
            commands.begin(token, .restored(topic))
        case .readMessage(let name, let query): messages.begin(token, name, in: account, query)
        case .note(let note): commands.begin(token, .note(note))
        case .confirmState: shard.finishCommand(token, .done)
        case .jetStream, .mqtt, .restricted: invariant(false, "CommandGuard takes this command")
        case .drain(let node, let isDrained):
            guard let nodes = nodeIDs([node], token) else { return }
            commands.begin(token, .drain(nodes[0], isDrained))
        case .addNode(let address):
            commands.begin(token, .addNode(NodeRecord(address), replacing: nil))
        case .removeNode(let name):
            guard let nodes = nodeIDs([name], token) else { return }
            commands.begin(token, .removeNode(nodes[0]))
        case .replaceNode(let name, let address): replaceNode(token, name, by: address)
        }
    }

    /// Sends a command to the leader of the named topic.
    private func send(
        _ token: UInt64,
        _ name: String,
        in account: AccountName,
        _ command: TopicCommand
    ) {
        guard let topic = topicID(name, in: account, token) else { return }
        commands.begin(token, command.encoded, topic)
    }

    private func importBlock(
        _ token: UInt64,
        _ name: String,
        in account: AccountName,
        _ block: [UInt8]
    ) {
        // A page of an outline could delete the messages of a closed or a protected topic.
        if let slot = groups.slot(named: name.utf8, in: account),
            groups[slot].configuration.standby?.remote.isEmpty == true
        {
            return shard.refuse(token, groups[slot].configuration.inertText)
        }
        send(token, name, in: account, .importBlock(block))
    }

    private func transfer(_ token: UInt64, _ name: String, in account: AccountName, to node: String)
    {
        guard let id = topicID(name, in: account, token), let slot = groups.slotOfGroup[id],
            let target = nodeIDs([node], token)?.first
        else { return }
        let members = groups[slot].members
        guard groups[slot].member(on: target) != nil else {
            let names = members.map { peers.name(of: $0) }.joined(separator: ", ")
            return shard.refuse(
                token,
                "Node \(node) has no replica of the topic. Choose one of \(names)."
            )
        }
        guard meta.state.node(target)?.isDrained == false else {
            return shard.refuse(
                token,
                "Node \(node) is drained. Run `wiber cluster drain \(node) --undo` first."
            )
        }
        guard !shard.clock.isUnfitToLead(target) else {
            return shard.refuse(
                token,
                "The clock of node \(node) disagrees with the cluster. Run `wiber time`, and"
                    + " correct the clock first."
            )
        }
        commands.transfer(token, id, to: target)
    }

    private func setReplicas(_ token: UInt64, _ name: String, in account: AccountName, _ count: Int)
    {
        guard let id = topicID(name, in: account, token) else { return }
        let eligible = meta.state.nodes.count { !$0.isDrained }
        guard count >= 1, count <= min(eligible, Configuration.nodesMax) else {
            return shard.refuse(
                token,
                "Invalid replica count: use 1 to \(min(eligible, Configuration.nodesMax)). Each"
                    + " replica needs its own node, and drained nodes do not count."
            )
        }
        // The meta leader chooses the nodes.
        commands.begin(token, .resize(id, to: Array(repeating: .zero, count: count)))
    }

    private func replaceNode(_ token: UInt64, _ name: String, by address: NodeAddress?) {
        guard let nodes = nodeIDs([name], token), let old = meta.state.node(nodes[0]) else {
            return
        }
        guard address != nil || !peers.isConnected(old.id) else {
            return shard.refuse(
                token,
                "Cannot replace node \(name) while it is running. Stop it and send the"
                    + " command to another node, or name its replacement with --by, --host and"
                    + " --port."
            )
        }
        let record = address.map { NodeRecord($0) } ?? old
        let isOnlyRecord = !meta.state.nodes.contains { $0.name == old.name && $0.id != old.id }
        guard old.storeID != .zero || record.name != old.name || !isOnlyRecord else {
            return shard.refuse(
                token,
                "Node \(name) has never joined, so there is nothing to replace. Start it"
                    + " with an empty data directory on any machine. It reports its own address."
            )
        }
        commands.begin(token, .addNode(record, replacing: old.id))
    }

    // MARK: - Resolving names

    /// Returns the ID of a topic, or refuses the command and returns `nil`.
    private func topicID(_ name: String, in account: AccountName, _ token: UInt64) -> GroupID? {
        if let slot = groups.slot(named: name.utf8, in: account) { return groups[slot].id }
        shard.refuse(
            token,
            "Topic '\(name)' does not exist. Run `wiber topic ls` to list the topics."
        )
        return nil
    }

    /// Returns the IDs of the named nodes, or refuses the command and returns `nil`.
    private func nodeIDs(_ names: [String], _ token: UInt64) -> [NodeID]? {
        let nodes = names.map { meta.state.node(named: $0)?.id ?? .zero }
        guard let unknown = nodes.firstIndex(of: .zero) else { return nodes }
        let known = meta.state.nodes.map(\.name).joined(separator: ", ")
        let text =
            known.isEmpty
            ? readiness.problem() ?? "This node does not know any other nodes yet."
            : "Node '\(names[unknown])' does not exist. The nodes are \(known)."
        shard.refuse(token, text)
        return nil
    }

    // MARK: - Metrics

    var metrics: [Metric] {
        [
            .counter(
                "wiber_admin_commands_total",
                "Admin commands received by this node.",
                commandCount
            )
        ]
    }
}
