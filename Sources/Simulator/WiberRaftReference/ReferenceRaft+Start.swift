import WiberBase
package import WiberRaft

/// Support for validating a real node, whose log may start after index 1.
extension ReferenceRaft {
    /// Copies the state of a Raft state machine that has just started.
    ///
    /// Its claims about the disk are trusted, because other checks compare them with the disk. From
    /// then on, its inputs determine what counts as durable.
    package init(_ raft: Raft) {
        let history = raft.log.history
        self.init(
            id: raft.id,
            configuration: history.first?.configuration ?? Configuration(voters: [])
        )
        base = raft.log.base
        var index = base.index.next
        while index <= raft.lastIndex {
            let change = history.dropFirst().first { $0.index == index }
            let kind = change.map { EntryKind.configuration($0.configuration) } ?? .normal
            log.append(Entry(term: raft.log.term(at: index) ?? .zero, kind: kind))
            index = index.next
        }
        currentTerm = raft.hardState.term
        votedFor = raft.hardState.votedFor
        durableHardState = raft.durableHardState
        pendingHardStates = raft.hardStatesOnTheirWay
        reportedDurable = raft.durableIndex
        commitIndex = raft.commitIndex
    }

    // MARK: Reported durability

    /// Records that the log is durable up to `through`.
    mutating func becomeDurable(_ through: LogIndex) {
        reportedDurable = reportedDurable.map { max($0, min(through, lastIndex)) }
    }

    /// Records that a hard state is durable, together with the entries that were appended before
    /// it.
    mutating func becomeDurable(_ state: HardState) {
        guard let position = pendingHardStates.lastIndex(where: { $0.state == state }) else {
            return
        }
        durableHardState = state
        becomeDurable(pendingHardStates[position].through)
        pendingHardStates.removeFirst(position + 1)
    }

    /// Records that the log was truncated at `index`, so the durable entries from there on no
    /// longer count.
    mutating func loseDurable(from index: LogIndex) {
        reportedDurable = reportedDurable.map { min($0, index.previous) }
        for position in pendingHardStates.indices {
            pendingHardStates[position].through = min(
                pendingHardStates[position].through,
                index.previous
            )
        }
    }

    /// Trims the log up to and including `through`.
    mutating func forget(_ through: LogIndex) {
        guard through > base.index, let term = term(at: through) else { return }
        let gone = log.prefix(position(of: through) + 1)
        for entry in gone {
            if case .configuration(let configuration) = entry.kind { initial = configuration }
        }
        log.removeFirst(gone.count)
        base = EntryID(index: through, term: term)
    }
}
