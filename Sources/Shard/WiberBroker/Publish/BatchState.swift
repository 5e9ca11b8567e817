import WiberBase
import WiberPeerProtocol

/// The outcomes of an admitted batch, and their recipient.
struct BatchState {
    /// The outcome of one or more consecutive publishes.
    struct Outcome {
        /// The sequence of the first publish, or of the message that it duplicates or conflicts
        /// with.
        var first: Sequence
        var count: UInt32
        var kind: PublishOutcome
        /// The logical clocks of a single message whose publisher asked for them.
        ///
        /// They are zero until the message is committed.
        var stamp: LogicalTime?
        /// The value that the error quotes, if the outcome has one.
        var detail = ""
    }

    let target: PublishBatch.Target
    var outcomes: [Outcome] = []

    /// The number of outcomes beyond which details are dropped, so that the reply fits a frame.
    private static let detailsMax = 1_024

    /// Adds the outcome of one publish that was not stored.
    mutating func record(_ refusal: Outcome) {
        outcomes.append(refusal)
        if outcomes.count > Self.detailsMax { outcomes[outcomes.count - 1].detail = "" }
    }

    /// Adds the outcome of one publish, and merges consecutive stored publishes into one outcome.
    mutating func record(_ sequence: Sequence, _ kind: PublishOutcome, wantsStamp: Bool = false) {
        if wantsStamp {
            outcomes.append(Outcome(first: sequence, count: 1, kind: kind, stamp: .zero))
        } else if let last = outcomes.last, kind == .stored, last.kind == .stored,
            last.stamp == nil,
            last.first.rawValue + UInt64(last.count) == sequence.rawValue
        {
            outcomes[outcomes.count - 1].count += 1
        } else {
            outcomes.append(Outcome(first: sequence, count: 1, kind: kind))
        }
    }
}
