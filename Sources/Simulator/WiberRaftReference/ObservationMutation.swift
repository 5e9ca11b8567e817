import WiberBase
import WiberRaft

/// A way to falsify an observed step so that it violates figure 2 of the Raft paper.
///
/// Tests check that the reference implementation refuses each one.
package enum ObservationMutation: CaseIterable, Sendable {
    /// A vote request is shown with a last entry that is behind the voter's.
    case candidateBehind
    /// A server votes for a second candidate in the same term.
    case secondVote
    /// A new term or vote is not made durable.
    case notPersisted
    /// The term decreases.
    case termFalls
    /// A candidate becomes leader with only its own vote.
    case electedAlone
    /// A leader's commit index is one too high.
    case commitTooHigh
    /// A follower's commit index exceeds the leader's.
    case followerCommitsMore
    /// The commit index decreases.
    case commitFalls
    /// A follower overwrites one entry that already matches the leader's.
    case matchingDeleted
    /// A follower skips the first new entry of an append, and accepts the rest.
    case entrySkipped
    /// A follower accepts an append although the term of the preceding entry differs.
    case previousOfOtherTerm
    /// A follower acknowledges one entry more than it has verified and written.
    case acknowledgesMore
    /// A leader sends an append with a wrong term for the preceding entry.
    case sendsWrongPrevious
    /// A leader loses its last entry.
    case leaderTruncates
    /// A server grants a vote that it has not recorded.
    case voteInvented
    /// A candidate claims a longer log than it has.
    case claimsMore
    /// A leader serves a read that should have failed.
    case readUnconfirmed

    /// Falsifies `step`, and returns whether the mutation applies to it.
    package func falsify(_ step: inout RaftObservation, after server: ReferenceRaft) -> Bool {
        switch self {
        case .candidateBehind: Self.showBehind(&step, server)
        case .secondVote: Self.moveVote(&step.after, server)
        case .notPersisted: Self.forgetPersist(&step.effects)
        case .termFalls: Self.lowerTerm(&step.after, server)
        case .electedAlone: Self.elect(&step.after, server)
        case .commitTooHigh: Self.raiseLeaderCommit(&step.after, server)
        case .followerCommitsMore: Self.raiseFollowerCommit(&step.after, server)
        case .commitFalls: Self.lowerCommit(&step.after, server)
        case .matchingDeleted: Self.deleteMore(&step)
        case .entrySkipped: Self.skipEntry(&step.effects)
        case .previousOfOtherTerm: Self.changePrevious(&step)
        case .acknowledgesMore: Self.raiseMatch(&step.effects)
        case .sendsWrongPrevious: Self.sendOtherPrevious(&step.effects)
        case .leaderTruncates: Self.shorten(&step.after, server)
        case .voteInvented: Self.inventVote(&step)
        case .claimsMore: Self.lengthenClaim(&step.effects)
        case .readUnconfirmed: Self.answerRead(&step.effects, server)
        }
    }

    /// The rule that the falsified step violates.
    package var rule: RaftRefusal.Rule {
        switch self {
        case .candidateBehind, .secondVote, .voteInvented: .votes
        case .notPersisted: .persistentState
        case .termFalls: .terms
        case .electedAlone: .elections
        case .commitTooHigh, .followerCommitsMore, .commitFalls: .commit
        case .matchingDeleted: .truncation
        case .entrySkipped, .previousOfOtherTerm: .consistencyCheck
        case .acknowledgesMore: .durableBeforeAnswer
        case .sendsWrongPrevious, .claimsMore: .messages
        case .leaderTruncates: .state
        case .readUnconfirmed: .reads
        }
    }
}
