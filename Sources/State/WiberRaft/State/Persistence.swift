import WiberBase

/// Tracks writes of the hard state, and holds the messages that wait for them.
struct Persistence: Sendable {
    /// A write of the hard state that has not completed.
    struct Request: Sendable {
        var state: HardState
        /// The last entry that was appended before this write and has not been replaced since.
        var through: LogIndex
    }

    /// The maximum number of held messages.
    ///
    /// Further messages are dropped, and the protocol's retries replace them.
    static let heldMax = 64
    /// The maximum number of tracked writes.
    ///
    /// The oldest can be forgotten, because a newer write covers it.
    static let requestsMax = 16

    /// The hard state that is on disk.
    var durable: HardState
    /// The hard state of the most recent write.
    var requested: HardState
    var requestedAt = Instant.zero
    /// How long the last write took, if that was longer than an election timeout.
    var slowSync: Instant.Span?
    var requests: [Request] = []
    /// Messages that wait until the current term and vote are durable.
    var held: [(message: RaftMessage, node: NodeID)] = []

    init(durable: HardState) {
        self.durable = durable
        requested = durable
    }
}

/// Durability of the hard state and the log (Raft §5.1;
/// docs/design/elections.md#durable-before-sent).
extension Raft {
    var isHardStateDurable: Bool { persistence.durable == hardState }

    /// Requests a write if the hard state changed, and drops the messages held for the old state.
    mutating func persist(_ effects: inout [Effect]) {
        guard persistence.requested != hardState else { return }
        persistence.requested = hardState
        persistence.requestedAt = now
        persistence.held.removeAll(keepingCapacity: true)
        if persistence.requests.count == Persistence.requestsMax {
            persistence.requests.removeFirst()
        }
        persistence.requests.append(.init(state: hardState, through: lastIndex))
        effects.append(.persist(hardState))
    }

    /// Sends a message now if the term and vote are durable, and otherwise holds it until they are.
    mutating func send(_ message: RaftMessage, to node: NodeID, _ effects: inout [Effect]) {
        if isHardStateDurable {
            effects.append(.send(message, to: node))
        } else if persistence.held.count < Persistence.heldMax {
            persistence.held.append((message, node))
        }
    }

    mutating func hardStateDurable(_ state: HardState, _ effects: inout [Effect]) {
        guard let requestIndex = persistence.requests.lastIndex(where: { $0.state == state }) else {
            return
        }
        let through = persistence.requests[requestIndex].through
        persistence.requests.removeSubrange(...requestIndex)
        persistence.durable = state
        if isHardStateDurable {
            let took = now.since(persistence.requestedAt)
            persistence.slowSync = took > options.electionTimeoutMin ? took : nil
            if persistence.slowSync != nil { discardStalePreVotes() }
            for (message, node) in persistence.held { effects.append(.send(message, to: node)) }
            persistence.held.removeAll(keepingCapacity: true)
            if role == .candidate { candidacyDurable(&effects) }
        }
        advanceDurable(through, &effects)
    }

    /// Records that the log is durable up to `through`, and commits or acknowledges accordingly.
    mutating func advanceDurable(_ through: LogIndex, _ effects: inout [Effect]) {
        let reached = min(through, lastIndex)
        guard reached > durableIndex else { return }
        durableIndex = reached
        if role == .leader { return advanceCommit(&effects) }
        guard let leader, min(durableIndex, verifiedIndex) > acknowledgedIndex else { return }
        acknowledge(to: leader, &effects)
    }

    /// Records that the entries from `index` on were truncated, so they no longer count as durable.
    mutating func forgetDurable(from index: LogIndex) {
        durableIndex = min(durableIndex, index.previous)
        for requestIndex in persistence.requests.indices {
            persistence.requests[requestIndex].through =
                min(persistence.requests[requestIndex].through, index.previous)
        }
    }
}
