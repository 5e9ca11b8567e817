package import WiberBase
package import WiberRaft

/// One Raft step as seen from outside: its input, its effects and the resulting state.
package struct RaftObservation: Sendable {
    /// The input.
    ///
    /// A message appears as it was sent, even if the driver altered it.
    package var input: Input
    /// The effects, in order.
    package var effects: [Effect]
    /// The state after the step.
    package var after: RaftView

    /// Creates an observation from its parts.
    package init(input: Input, effects: [Effect], after: RaftView) {
        self.input = input
        self.effects = effects
        self.after = after
    }
}

/// The state of a server that figure 2 of the Raft paper describes.
package struct RaftView: Equatable, Sendable {
    /// `currentTerm` and `votedFor`.
    package var hardState: HardState
    /// The server's current role.
    package var role: Role
    /// `commitIndex`.
    package var commitIndex: LogIndex
    /// The last entry of the log.
    package var last: EntryID
    /// The active configuration.
    package var configuration: Configuration

    /// Creates a view from explicit values, for tests.
    package init(
        hardState: HardState,
        role: Role,
        commitIndex: LogIndex = .zero,
        last: EntryID,
        configuration: Configuration
    ) {
        self.hardState = hardState
        self.role = role
        self.commitIndex = commitIndex
        self.last = last
        self.configuration = configuration
    }

    /// Captures the current state of `raft`.
    package init(_ raft: Raft) {
        hardState = raft.hardState
        role = raft.role
        commitIndex = raft.commitIndex
        last = raft.lastEntry
        configuration = raft.configuration
    }
}

/// A Raft step that figure 2 of the paper does not allow.
package struct RaftRefusal: Error, Equatable, Sendable, CustomStringConvertible {
    /// The rule that the step violates.
    package var rule: Rule
    /// A description of the observed behaviour.
    package var text: String

    /// The rules of figure 2, and those that the Raft thesis and durability add.
    package enum Rule: CaseIterable, Sendable {
        /// Term, vote and log survive a crash.
        case persistentState
        /// A server syncs its state before it answers.
        case durableBeforeAnswer
        /// `currentTerm` only increases, to the term of a message or for a new election.
        case terms
        /// A server votes once per term, and only for an up-to-date log (§5.2, §5.4).
        case votes
        /// A candidate becomes leader only with the votes of a majority (§5.2).
        case elections
        /// A leader never overwrites or deletes entries of its log (§5.3).
        case leaderAppendOnly
        /// A follower accepts an append only if it has the preceding entry (§5.3).
        case consistencyCheck
        /// A follower deletes only conflicting entries (§5.3).
        case truncation
        /// A leader commits only entries of its own term that a majority has.
        ///
        /// A follower commits only entries that it has and that the leader has committed (§5.3,
        /// §5.4).
        case commit
        /// A message agrees with the state of its sender.
        case messages
        /// A configuration takes effect when it is appended, and changes do not overlap (§6).
        case configurations
        /// A read waits until a majority has confirmed the leader (§8).
        case reads
        /// The state equals the result of all steps so far.
        case state
    }

    /// The rule and the text, such as `votes: 2 votes for 1 and 3 in term 4`.
    package var description: String { "\(rule): \(text)" }
}
