public import WiberBase

/// The terms and configurations of a Raft log, without the entries' contents.
///
/// The entries of one term are consecutive and form a *run*. Only the start of each run is stored,
/// so a log of any length needs little memory.
public struct RaftLog: Equatable, Sendable {
    /// A configuration and the index of its entry.
    ///
    /// The initial configuration has the index of the log's base.
    struct IndexedConfiguration: Equatable, Sendable {
        var index: LogIndex
        var configuration: Configuration
    }

    /// The entry just before the first retained entry.
    public private(set) var base: EntryID
    /// The first retained entry of each term, in ascending order and all after `base`.
    public private(set) var runs: [EntryID]
    /// The last index, which is that of `base` if the log is empty.
    public private(set) var lastIndex: LogIndex
    /// Sorted by index and never empty, with the active configuration last.
    private(set) var configurations: [IndexedConfiguration]

    /// Creates an empty or recovered log, and traps if the arguments are inconsistent.
    ///
    /// - Parameters:
    ///   - base: The entry just before the first retained entry.
    ///   - runs: The first retained entry of each term.
    ///   - last: The last index.
    ///   - initial: The configuration that was active at `base`.
    ///   - configurations: The configuration entries in the log, sorted by index.
    public init(
        base: EntryID = .zero,
        runs: [EntryID] = [],
        last: LogIndex = .zero,
        initial: Configuration,
        configurations: [(LogIndex, Configuration)] = []
    ) {
        self.base = base
        self.runs = runs
        self.lastIndex = max(last, base.index)
        self.configurations = [IndexedConfiguration(index: base.index, configuration: initial)]
        for (index, configuration) in configurations
        where index > configurationIndex && index <= lastIndex {
            push(configuration, at: index)
        }
        invariant(isConsistent, "a log from \(base) to \(last) with runs \(runs)")
    }

    /// The last entry, which is `base` if the log is empty.
    public var lastEntry: EntryID {
        EntryID(index: lastIndex, term: runs.last?.term ?? base.term)
    }

    /// The active configuration, which is the last one in the log, committed or not (Raft §6).
    @inline(__always) public var configuration: Configuration {
        if Mutant.configurationAtCommit.isOn { return configurations[0].configuration }
        return configurations[configurations.count - 1].configuration
    }

    /// The last committed configuration and all later ones, each with the index of its entry.
    package var history: [(index: LogIndex, configuration: Configuration)] {
        configurations.map { ($0.index, $0.configuration) }
    }

    /// The index of the active configuration's entry.
    var configurationIndex: LogIndex { configurations.last?.index ?? .zero }

    /// Whether `node` is a voter in the last committed configuration or in a later one.
    func hasVoter(_ node: NodeID) -> Bool {
        configurations.indices.contains { configurations[$0].configuration.isVoter(node) }
    }

    /// The term of the entry at `index`, or `nil` outside `base.index...lastIndex`.
    public func term(at index: LogIndex) -> Term? {
        guard index <= lastIndex, index >= base.index else { return nil }
        var position = runs.count - 1
        while position >= 0 {
            if runs[position].index <= index { return runs[position].term }
            position -= 1
        }
        return base.term
    }

    /// The ID of the entry at `index`, or `nil` outside `base.index...lastIndex`.
    public func entry(at index: LogIndex) -> EntryID? {
        term(at: index).map { EntryID(index: index, term: $0) }
    }

    /// The last entry at or before `index` whose term is at most `term`.
    ///
    /// After a rejected append, both the follower and the leader use this to search backwards. The
    /// logs cannot agree at an entry of a higher term, so entire terms are skipped, as in
    /// etcd-io/raft.
    func lastEntry(atOrBefore index: LogIndex, ofTermAtMost term: Term) -> EntryID {
        var index = min(index, lastIndex)
        var position = runs.count - 1
        while position >= 0 {
            let run = runs[position]
            if run.index <= index {
                if run.term <= term { return EntryID(index: index, term: run.term) }
                index = run.index.previous
            }
            position -= 1
        }
        return EntryID(index: min(index, base.index), term: base.term)
    }

    mutating func append(_ term: Term) {
        lastIndex = lastIndex.next
        if lastEntryTerm != term { runs.append(EntryID(index: lastIndex, term: term)) }
    }

    private var lastEntryTerm: Term? { runs.last?.term }

    /// Makes `configuration` the active configuration.
    mutating func push(_ configuration: Configuration, at index: LogIndex) {
        configurations.append(IndexedConfiguration(index: index, configuration: configuration))
    }

    /// Removes the entry at `index` and all later entries.
    ///
    /// - Returns: Whether the active configuration changed.
    mutating func truncate(from index: LogIndex) -> Bool {
        invariant(index > base.index, "truncation at \(index), base \(base)")
        while let run = runs.last, run.index >= index { runs.removeLast() }
        lastIndex = min(lastIndex, index.previous)
        if Mutant.configurationKept.isOn { return false }
        let count = configurations.count
        while configurations.count > 1, let last = configurations.last, last.index >= index {
            configurations.removeLast()
        }
        return configurations.count != count
    }

    /// Drops the configurations that a committed one has superseded.
    mutating func committed(through index: LogIndex) {
        guard configurations.count > 1 else { return }
        while configurations.count > 1, configurations[1].index <= index {
            configurations.removeFirst()
        }
    }

    /// Drops the entries up to and including `index`.
    mutating func compact(through index: LogIndex) {
        guard index > base.index, let entry = entry(at: index) else { return }
        base = entry
        while runs.count > 1, runs[1].index <= index.next { runs.removeFirst() }
        if let first = runs.first, first.index <= index {
            if index == lastIndex {
                runs.removeFirst()
            } else {
                runs[0] = EntryID(index: index.next, term: first.term)
            }
        }
        committed(through: index)
    }

    /// Whether the runs and configurations are in order, checked in linear time.
    var isConsistent: Bool {
        guard !configurations.isEmpty, lastIndex >= base.index else { return false }
        var previous = base
        for (position, run) in runs.enumerated() {
            let isNext = position > 0 || run.index == base.index.next
            guard isNext, run.index > previous.index, run.index <= lastIndex else { return false }
            guard position == 0 ? run.term >= previous.term : run.term > previous.term else {
                return false
            }
            previous = run
        }
        guard !runs.isEmpty || lastIndex == base.index else { return false }
        for position in configurations.indices.dropFirst() {
            let index = configurations[position].index
            guard index > configurations[position - 1].index, index <= lastIndex else {
                return false
            }
        }
        return true
    }
}
