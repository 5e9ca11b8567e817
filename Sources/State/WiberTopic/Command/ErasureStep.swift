public import WiberBase

/// A part of an erasure that extends to the copies of a message
/// (docs/design/segments.md#erasing-copies).
///
///     byte  size  field
///     0     1     kind
///     1     8     sequence
///     9           argument  the rest
public struct ErasureStep: Equatable, Sendable {
    /// The work that the topic's leader does.
    public enum Kind: UInt8, Sendable {
        /// Erases the message and its copies, for a user whose rules for publishing are the argument.
        case restricted = 1
        /// Erases the message and its forms in the delay queue, but no other copy.
        case single = 2
        /// Reports the next copies, from the sequence on, of the message that the argument describes.
        case find = 3
        /// Erases the deleted messages from the sequence on.
        case deleted = 4
    }

    /// The work to do.
    public let kind: Kind
    /// The message, or the start of the range.
    public let sequence: Sequence
    /// The bytes that the kind describes; empty for the other kinds.
    public let argument: [UInt8]

    /// Creates a step.
    public init(_ kind: Kind, _ sequence: Sequence, argument: [UInt8] = []) {
        self.kind = kind
        self.sequence = sequence
        self.argument = argument
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        let number = try reader.integer(UInt8.self)
        guard let kind = Kind(rawValue: number) else {
            throw .invalid(field: "step", value: UInt64(number))
        }
        self.kind = kind
        sequence = try reader.identifier()
        argument = Array(try reader.slice(reader.remaining))
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.append(kind.rawValue)
        bytes.appendInteger(sequence.rawValue)
        bytes += argument
    }
}

extension TopicCommand {
    /// The command as the topic's own rules see it, for which some steps are ordinary erasures.
    public var plain: TopicCommand {
        guard case .erasureStep(let step) = self else { return self }
        switch step.kind {
        case .restricted, .single: return .erase(step.sequence)
        case .find, .deleted: return self
        }
    }

    /// Returns the command that erases a message, for a user with these encoded rules, if any.
    public static func erasure(of sequence: Sequence, rules: [UInt8]?) -> TopicCommand {
        guard let rules else { return .erase(sequence) }
        return .erasureStep(ErasureStep(.restricted, sequence, argument: rules))
    }
}
