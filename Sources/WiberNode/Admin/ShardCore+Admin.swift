import WiberBase
import WiberMeta
import WiberRaft
import WiberTopic
import WiberWire

/// Commands of people who run the cluster, at any node.
extension ShardCore {
    /// The most commands that are under way here.
    static let adminTasksMax = 64
    /// How long a transfer may take.
    private static let transferWait = Instant.Span.seconds(3)
    /// The time between two requests for the same transfer: a leader gives one up after 800 ms.
    private static let transferRetry = Instant.Span.seconds(1)

    func administer(_ token: UInt64, _ command: AdminCommand) {
        counters.adminCommands += 1
        guard adminTasks.count + commandLookupCount < Self.adminTasksMax || command.isRead else {
            let text = "Too many admin commands are in progress. Try again in a moment."
            return emit(.adminDone(token, .busy(text)))
        }
        let isUnknown = command.topic.map { slotOfName[Array($0.utf8)] == nil } ?? false
        if isUnknown || command == .confirmState { return lookUp(.command(token, command)) }
        perform(token, command)
    }

    func perform(_ token: UInt64, _ command: AdminCommand) {
        switch command {
        case .transfer(let topic, let node): transfer(token, topic, to: node)
        case .balance: balance(token, .balancingMoves, within: .seconds(5))
        case .balanceLeaders: balanceLeaders(token, outcome: .done)
        case .createTopic(let topic): begin(token, .createTopic(topic, replicas: []))
        case .updateTopic(let name, let changes):
            guard let topic = topic(name, token), let record = meta.topic(topic) else { return }
            let before = record.configuration
            begin(token, .updateTopic(topic, from: before, to: changes.applied(to: before)))
        case .deleteTopic(let name):
            guard let topic = topic(name, token) else { return }
            begin(token, .deleteTopic(topic))
        case .purge(let name, let before): purge(token, name, .purge(before: before))
        case .keep(let name, let count): purge(token, name, .keep(newest: count))
        case .purgeSubject(let name, let subject, let before, let keep):
            let purge = SubjectPurge(
                pattern: Array(subject.utf8),
                before: before ?? Sequence(.max),
                keep: keep
            )
            self.purge(token, name, .purgeSubject(purge))
        case .remove(let name, let sequence): purge(token, name, .remove(sequence))
        case .erase(let name, let sequence): purge(token, name, .erase(sequence))
        case .moveTopic(let name, let nodes):
            guard let topic = topic(name, token), let nodes = nodeIDs(nodes, token) else { return }
            let isResized = meta.topic(topic)?.configuration.replicas != nodes.count
            begin(token, isResized ? .resize(topic, to: nodes) : .move(topic, to: nodes))
        case .setReplicas(let name, let count): setReplicas(token, name, count)
        case .beginBackup(let name): beginBackup(token, name)
        case .readBackup(let session): readBackup(token, session)
        case .endBackup(let session):
            endBackup(session)
            emit(.adminDone(token, .done))
        case .importBlock(let name, let block): purge(token, name, .importBlock(block))
        case .finishRestore(let name):
            guard let topic = topic(name, token) else { return }
            begin(token, .restored(topic))
        case .readMessage(let name, let query): beginMessageRead(token, name, query)
        case .confirmState: emit(.adminDone(token, .done))
        case .drain(let node, let isDrained):
            guard let nodes = nodeIDs([node], token) else { return }
            begin(token, .drain(nodes[0], isDrained))
        case .addNode(let address): begin(token, .addNode(NodeRecord(address), replacing: nil))
        case .removeNode(let name):
            guard let nodes = nodeIDs([name], token) else { return }
            begin(token, .removeNode(nodes[0]))
        case .replaceNode(let name, let address): replaceNode(token, name, by: address)
        }
    }

    private func replaceNode(_ token: UInt64, _ name: String, by address: NodeAddress?) {
        guard let nodes = nodeIDs([name], token), let old = meta.node(nodes[0]) else { return }
        guard address != nil || !isConnected(old.id) else {
            return refuse(
                token,
                "Cannot replace node \(name) while it is running. Stop it and send the"
                    + " command to another node, or name its replacement with --by, --host and"
                    + " --port."
            )
        }
        let record = address.map { NodeRecord($0) } ?? old
        let isAlone = !meta.nodes.contains { $0.name == old.name && $0.id != old.id }
        guard old.storeID != .zero || record.name != old.name || !isAlone else {
            return refuse(
                token,
                "Node \(name) has never joined, so there is nothing to replace. Start it"
                    + " with an empty data directory on any machine. It reports its own address."
            )
        }
        begin(token, .addNode(record, replacing: old.id))
    }

    /// Whether a node runs and can be reached, as far as this one sees.
    func isConnected(_ node: NodeID) -> Bool {
        guard let place = place(of: node) else { return true }
        return peers[place].health == .alive && peers[place].openLane != nil
    }

    private func purge(_ token: UInt64, _ name: String, _ command: TopicCommand) {
        guard let topic = topic(name, token) else { return }
        begin(token, command.encoded, topic)
    }

    func topic(_ name: String, _ token: UInt64) -> GroupID? {
        if let slot = slotOfName[Array(name.utf8)] { return groups[slot].id }
        refuse(token, "Topic '\(name)' does not exist. Run `wiber topic ls` to list the topics.")
        return nil
    }

    private func nodeIDs(_ names: [String], _ token: UInt64) -> [NodeID]? {
        let nodes = names.map { meta.node(named: $0)?.id ?? .zero }
        guard let unknown = nodes.firstIndex(of: .zero) else { return nodes }
        let known = meta.nodes.map(\.name).joined(separator: ", ")
        let text =
            known.isEmpty
            ? readiness() ?? "This node does not know any other nodes yet."
            : "Node '\(names[unknown])' does not exist. The nodes are \(known)."
        refuse(token, text)
        return nil
    }

    private func setReplicas(_ token: UInt64, _ name: String, _ count: Int) {
        guard let id = topic(name, token) else { return }
        let most = meta.nodes.count { !$0.isDrained }
        guard count >= 1, count <= min(most, Configuration.nodesMax) else {
            return refuse(
                token,
                "Invalid replica count: use 1 to \(min(most, Configuration.nodesMax)). Each"
                    + " replica needs its own node, and drained nodes do not count."
            )
        }
        // The meta leader chooses the nodes.
        begin(token, .resize(id, to: Array(repeating: .zero, count: count)))
    }

    private func transfer(_ token: UInt64, _ name: String, to node: String) {
        guard let id = topic(name, token), let slot = slotOfGroup[id],
            let target = nodeIDs([node], token)?.first
        else { return }
        let members = groups[slot].members
        guard groups[slot].member(on: target) != nil else {
            let names = members.map { self.name(of: $0) }.joined(separator: ", ")
            return refuse(
                token,
                "Node \(node) has no replica of the topic. Choose one of \(names)."
            )
        }
        guard meta.node(target)?.isDrained == false else {
            return refuse(
                token,
                "Node \(node) is drained. Run `wiber cluster drain \(node) --undo` first."
            )
        }
        guard !clock.shuns(target) else {
            return refuse(
                token,
                "The clock of node \(node) disagrees with the cluster. Run `wiber time`, and"
                    + " correct the clock first."
            )
        }
        adminTasks[token] = AdminTask(
            work: .transfer(id, target),
            deadline: time.now + Self.transferWait,
            nextAsk: time.now
        )
        advance(token)
    }

    func refuse(_ token: UInt64, _ text: String) {
        emit(.adminDone(token, .refused(text)))
    }

    /// Goes on with what is under way.
    func sweepAdmin() {
        for token in adminTasks.keys.sorted() { advance(token) }
    }

    func advance(_ token: UInt64) {
        guard let task = adminTasks[token] else { return }
        switch task.work {
        case .command(let group, let command): advance(token, group, command)
        case .transfer(let group, let target): advance(token, group, to: target)
        case .balancingMoves: advanceBalancingMoves(token, task)
        case .balance(let targets, let outcome): advance(token, targets, outcome)
        }
    }

    private func advance(_ token: UInt64, _ group: GroupID, to target: NodeID) {
        guard let task = adminTasks[token] else { return }
        guard let slot = slotOfGroup[group] else {
            return end(token, .refused("The topic was deleted while the command was running."))
        }
        let leader = groups[slot].leader
        // Without a replica it is a guess until the leader says so.
        if leader == target, groups[slot].raft != nil || groups[slot].report != nil {
            return end(token, .done)
        }
        guard !diskPace.isOverdue(task.deadline, at: time.now) else {
            let who = leader.map { "the leader is \(name(of: $0))" } ?? "no leader is known"
            let text =
                "Node \(name(of: target)) did not become leader in time (\(who)). It may be"
                + " down or far behind. Check `wiber cluster status` and `wiber topic info`,"
                + " then try again."
            return end(token, .late(text))
        }
        guard task.nextAsk <= time.now else { return }
        adminTasks[token]?.nextAsk = time.now + Self.transferRetry
        askForTransfer(slot, to: target)
    }

    /// Asks a group's leader, this node or another, to let another replica lead.
    func askForTransfer(_ slot: Int, to target: NodeID) {
        guard let leader = groups[slot].leader else { return }
        if leader == selfID {
            // Publishes would wait for one that is far behind.
            guard let member = groups[slot].member(on: target), hasNearlyAll(member, slot) else {
                return
            }
            step(slot, .transfer(to: member))
            markDirty(slot)
        } else if let place = place(of: leader) {
            let request = TransferLeadership(group: groups[slot].id, node: target)
            sendFrame(.transferLeadership(request), to: place)
        }
    }

    /// Another node was asked for a transfer of what this one leads.
    func receiveTransfer(_ request: TransferLeadership) {
        guard let slot = slotOfGroup[request.group], groups[slot].isLeader,
            request.node != selfID, let member = groups[slot].member(on: request.node),
            hasNearlyAll(member, slot)
        else { return }
        step(slot, .transfer(to: member))
    }
}
