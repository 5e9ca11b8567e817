import WiberBase
import WiberRaft

/// Support for validating a real node, whose log may start after index 1.
extension ReferenceRaft {
    /// Copies the state of a Raft state machine that has just started.
    ///
    /// Its claims about the disk are trusted, because other checks compare them with the disk. From
    /// then on, its inputs determine what counts as durable.
    init(_ raft: Raft) {
        let history = raft.log.history
        self.init(
            id: raft.id,
            configuration: history.first?.configuration ?? Configuration(voters: [])
        )
        base = raft.log.base
        var index = base.index.next
        while index <= raft.lastIndex {
            let placed = history.dropFirst().first { $0.index == index }
            let kind = placed.map { EntryKind.configuration($0.configuration) } ?? .normal
            log.append(Entry(term: raft.log.term(at: index) ?? .zero, kind: kind))
            index = index.next
        }
        currentTerm = raft.hardState.term
        votedFor = raft.hardState.votedFor
        durableHardState = raft.durableHardState
        onTheirWay = raft.hardStatesOnTheirWay
        toldDurable = raft.durableIndex
        commitIndex = raft.commitIndex
    }

    // MARK: Reported durability

    /// Records that the log is durable up to `through`.
    mutating func becomeDurable(_ through: LogIndex) {
        toldDurable = toldDurable.map { max($0, min(through, lastIndex)) }
    }

    /// Records that a hard state is durable, together with the entries that were appended before
    /// it.
    mutating func becomeDurable(_ state: HardState) {
        guard let place = onTheirWay.lastIndex(where: { $0.state == state }) else { return }
        durableHardState = state
        becomeDurable(onTheirWay[place].through)
        onTheirWay.removeFirst(place + 1)
    }

    /// Records that the log was truncated at `index`, so the durable entries from there on no
    /// longer count.
    mutating func loseDurable(from index: LogIndex) {
        toldDurable = toldDurable.map { min($0, index.previous) }
        for place in onTheirWay.indices {
            onTheirWay[place].through = min(onTheirWay[place].through, index.previous)
        }
    }

    /// Trims the log up to and including `through`.
    mutating func forget(_ through: LogIndex) {
        guard through > base.index, let term = term(at: through) else { return }
        let gone = log.prefix(place(of: through) + 1)
        for entry in gone {
            if case .configuration(let configuration) = entry.kind { initial = configuration }
        }
        log.removeFirst(gone.count)
        base = EntryID(index: through, term: term)
    }
}
