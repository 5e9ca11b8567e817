public import WiberBase
import WiberSubject

/// Selects one message of a topic.
public enum MessageQuery: Equatable, Sendable {
    /// The message with this sequence.
    case at(Sequence)
    /// The newest message with this subject.
    case last(subject: String)
    /// The first message with this subject at or after a sequence.
    case next(subject: String, from: Sequence)
    /// The first message at or after this time.
    case since(Timestamp)
    /// Instead of a message, the sequences that were deleted inside the log, starting at `from`.
    case removed(from: Sequence)

    /// The subject to match, in UTF-8; `nil` if the query has none.
    package var subject: [UInt8]? {
        switch self {
        case .at, .since, .removed: nil
        case .last(let subject), .next(let subject, _): Array(subject.utf8)
        }
    }

    /// The reason why the query is invalid, or `nil` if it is valid.
    package var refusal: String? {
        switch self {
        case .at(.zero): return "Invalid sequence 0: sequences start at 1."
        case .at, .since, .removed: return nil
        case .last(let subject), .next(let subject, _):
            var subject = subject
            let isLiteral = subject.withUTF8 { Subject.isLiteral(UnsafeRawBufferPointer($0)) }
            return isLiteral
                ? nil
                : "Invalid subject: use one subject without wildcards, such as orders.eu.paid."
        }
    }
}
