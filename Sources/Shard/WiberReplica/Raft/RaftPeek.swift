package import WiberBase
import WiberRaft

/// The promise that a Raft frame makes, which the simulator checks against the sender's disk.
///
/// The state must be synced before the frame leaves (docs/design/elections.md#durable-before-sent).
package struct RaftPeek {
    /// The state that must be durable on the sender.
    package enum Promise {
        /// The sender voted for the receiver in the message's term.
        case vote
        /// The sender voted for itself in the message's term.
        case candidacy
        /// The sender's log is durable through this index.
        case match(LogIndex)
        /// The sender knows the message's term.
        case term
        /// No state, because a pre-vote refers to a term that has not started.
        case nothing
    }

    package let group: GroupID
    /// The term of the message.
    package let term: Term
    package let promise: Promise

    /// Decodes the body of a Raft frame, or returns `nil` if it is not valid.
    package init?(_ body: UnsafeRawBufferPointer) {
        var reader = ByteReader(body)
        guard let group = try? reader.identifier(GroupID.self),
            let frame = try? reader.slice(reader.remaining), let envelope = RaftEnvelope(frame)
        else { return nil }
        let rest = envelope.message
        self.group = group
        if let term = RaftMessageCodec.appendTerm(rest) {
            self.term = term
            promise = .term
            return
        }
        guard let (message, _) = try? RaftMessageCodec.decode(rest, group: group) else {
            return nil
        }
        term = message.term
        switch message {
        case .voteRequest(let request): promise = request.isPreVote ? .nothing : .candidacy
        case .voteResponse(let response):
            promise = response.isPreVote ? .nothing : response.isGranted ? .vote : .term
        case .appendResponse(let response):
            promise = response.isRejected ? .term : .match(response.match)
        case .append, .timeoutNow, .stepDown, .confirm, .confirmed: promise = .term
        }
    }
}
