import WiberBase
import WiberRaft

/// The Raft driver, which performs effects, writes to the disk and sends messages.
extension RaftHarness {
    func step(_ nodeIndex: Int, _ input: Input, entries: [Entry] = []) {
        guard nodes[nodeIndex].raft != nil else { return }
        var effects: [Effect] = []
        let liveness = nodes[nodeIndex].liveness
        nodes[nodeIndex].raft?.step(input, now: now, liveness: liveness, effects: &effects)
        for effect in effects { perform(effect, nodeIndex, entries) }
        startDisk(nodeIndex)
        checks.check(self, nodeIndex)
    }

    private func perform(_ effect: Effect, _ nodeIndex: Int, _ entries: [Entry]) {
        let node = nodeIndex + 1
        switch effect {
        case .persist(let state): nodes[nodeIndex].diskQueue.append(.persist(state))
        case .appendControl(let entry, let kind):
            if Int(entry.index.rawValue) != nodes[nodeIndex].log.count + 1 {
                checks.fail("node \(node) appends \(entry) behind \(nodes[nodeIndex].log.count)")
            }
            payload += 1
            append(
                nodeIndex,
                from: entry.index,
                [Entry(term: entry.term, kind: kind, payload: payload)]
            )
        case .accept(let from, let through):
            guard case let accepted = entries.suffix(Int(through.rawValue - from.rawValue) + 1),
                nodes[nodeIndex].raft?.role == .follower
            else { return checks.fail("node \(node) accepts as a leader") }
            append(nodeIndex, from: from, Array(accepted))
        case .send(let message, let to): post(message, from: nodeIndex, to: to)
        case .replicate(let to, let request, let from, let through, _):
            let collection = Collection(to: to, request: request, from: from, through: through)
            if roll(conditions.failedReads) {
                step(nodeIndex, .sent(to: to, through: from.previous, bytes: 0, term: request.term))
            } else if roll(conditions.slowReads) {
                let event = Event.collected(
                    node: nodeIndex,
                    incarnation: nodes[nodeIndex].incarnation,
                    collection
                )
                schedule(event, after: pick(0...20_000_000))
            } else {
                finish(collection, at: nodeIndex)
            }
        case .committed(let through): committed(nodeIndex, through)
        case .role(let change):
            show("\(node): \(change)")
            if change.role == .leader { checks.elected(self, nodeIndex) }
        case .readReady(let context, let index):
            show("\(node): read \(context) at \(index)")
            checks.readReady(context, index)
        case .readFailed(let context): show("\(node): read \(context) failed")
        case .configuration(let configuration): show("\(node): configuration \(configuration)")
        case .transferEnded(let succeeded):
            show("\(node): transfer \(succeeded ? "succeeded" : "failed")")
        case .snapshotNeeded(let of): show("\(node): \(of) needs a snapshot")
        }
    }

    private func append(_ nodeIndex: Int, from index: LogIndex, _ entries: [Entry]) {
        let kept = Int(index.rawValue) - 1
        if kept < nodes[nodeIndex].log.count {
            show("\(nodeIndex + 1): truncates from \(index)")
            nodes[nodeIndex].log.removeSubrange(kept...)
        }
        nodes[nodeIndex].log.append(contentsOf: entries)
        checks.appended(self, nodeIndex, from: index)
        let tag = nodes[nodeIndex].raft?.currentTerm ?? .zero
        nodes[nodeIndex].diskQueue.append(.append(from: index, entries, tag: tag))
    }

    /// Reads the entries that Raft asked to replicate, and sends them.
    func finish(_ collection: Collection, at nodeIndex: Int) {
        let request = collection.request
        let count = Int(pick(1...conditions.entriesPerAppend))
        let first = Int(collection.from.rawValue) - 1
        let end = min(Int(collection.through.rawValue), nodes[nodeIndex].log.count, first + count)
        guard first < end, nodes[nodeIndex].raft?.currentTerm == request.term else {
            let none = collection.from.previous
            return step(
                nodeIndex,
                .sent(to: collection.to, through: none, bytes: 0, term: request.term)
            )
        }
        let entries = nodes[nodeIndex].log[first..<end]
        var message = request
        message.entries = entries.map { AppendedEntry(term: $0.term, kind: $0.kind) }
        post(.append(message), entries.map(\.payload), from: nodeIndex, to: collection.to)
        let through = LogIndex(UInt64(end))
        let bytes = entries.count * 100
        step(
            nodeIndex,
            .sent(to: collection.to, through: through, bytes: bytes, term: request.term)
        )
    }

    private func committed(_ nodeIndex: Int, _ through: LogIndex) {
        show("\(nodeIndex + 1): committed \(through)")
        checks.committed(self, nodeIndex, from: nodes[nodeIndex].commit.next, through: through)
        nodes[nodeIndex].commit = through
    }

    // MARK: Disk

    func startDisk(_ nodeIndex: Int) {
        let node = nodes[nodeIndex]
        guard node.raft != nil, node.diskBusy == 0, !node.diskQueue.isEmpty, !node.isDiskStalled
        else { return }
        nodes[nodeIndex].diskBusy = node.diskQueue.count
        let event = Event.diskDone(node: nodeIndex, incarnation: node.incarnation)
        schedule(event, after: pick(conditions.diskTime))
    }

    func diskDone(_ nodeIndex: Int) {
        guard nodes[nodeIndex].raft != nil else { return }
        let done = nodes[nodeIndex].diskQueue.prefix(nodes[nodeIndex].diskBusy)
        nodes[nodeIndex].diskQueue.removeFirst(nodes[nodeIndex].diskBusy)
        nodes[nodeIndex].diskBusy = 0
        for work in done { nodes[nodeIndex].write(work) }
        for work in done {
            switch work {
            case .append(let from, let entries, let tag):
                let through = LogIndex(from.rawValue + UInt64(entries.count) - 1)
                step(nodeIndex, .logDurable(through: through, term: tag))
            case .persist(let state): step(nodeIndex, .hardStateDurable(state))
            }
        }
        startDisk(nodeIndex)
    }

    // MARK: Network

    func post(
        _ message: RaftMessage,
        _ payloads: [UInt64] = [],
        from: Int,
        to: NodeID
    ) {
        checks.sending(self, message, from: from, to: to)
        let nodeIndex = Int(to.node.rawValue) - 1
        guard nodes.indices.contains(nodeIndex) else { return }
        let envelope = Envelope(
            from: from,
            to: nodeIndex,
            sender: nodes[from].id,
            receiver: to,
            message: message,
            payloads: payloads
        )
        if roll(conditions.dropped) { return }
        schedule(.deliver(envelope), after: pick(conditions.latency))
        if roll(conditions.duplicated) {
            schedule(.deliver(envelope), after: pick(conditions.latency) * 3)
        }
    }

    func deliver(_ envelope: Envelope) {
        guard !blocked.contains([envelope.from, envelope.to]), nodes[envelope.to].raft != nil,
            nodes[envelope.from].id == envelope.sender, nodes[envelope.to].id == envelope.receiver
        else { return }
        if showsMessages, lines != nil {
            show("\(envelope.from + 1)→\(envelope.to + 1) \(describe(envelope.message))")
        }
        nodes[envelope.to].liveness[envelope.sender] = now
        var entries: [Entry] = []
        if case .append(let request) = envelope.message {
            for (entry, payload) in zip(request.entries, envelope.payloads) {
                entries.append(Entry(term: entry.term, kind: entry.kind, payload: payload))
            }
        }
        step(envelope.to, .received(envelope.message, from: envelope.sender), entries: entries)
    }

    func heartbeat() {
        for from in nodes.indices where nodes[from].raft != nil {
            for to in nodes.indices where to != from && !blocked.contains([from, to]) {
                let id = NodeID(UInt64(from + 1))
                nodes[to].liveness[id] = now
                nodes[to].liveness.setDiskStalled(nodes[from].isDiskStalled, for: id)
            }
        }
    }
}

extension HarnessNode {
    /// Applies a write to the disk.
    mutating func write(_ work: DiskWork) {
        switch work {
        case .append(let from, let entries, _):
            diskLog.removeSubrange(min(diskLog.count, Int(from.rawValue) - 1)...)
            diskLog.append(contentsOf: entries)
        case .persist(let state): diskHardState = state
        }
    }
}
