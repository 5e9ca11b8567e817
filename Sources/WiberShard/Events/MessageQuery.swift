public import WiberBase
import WiberSubject

/// Which message of a topic somebody asks for.
public enum MessageQuery: Equatable, Sendable {
    /// The one with a sequence.
    case at(Sequence)
    /// The newest of a subject.
    case last(subject: String)
    /// The first of a subject from a sequence on.
    case next(subject: String, from: Sequence)
    /// The first one from a time on.
    case since(Timestamp)
    /// No message, but which are gone from the middle, from a sequence on.
    case removed(from: Sequence)

    /// The subject by which it asks.
    package var subject: [UInt8]? {
        switch self {
        case .at, .since, .removed: nil
        case .last(let subject), .next(let subject, _): Array(subject.utf8)
        }
    }

    /// Why nobody can be asked for this.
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
