public import WiberBase

/// The outcomes of a consumer's messages, as the log has them.
public struct OutcomeCounts: Equatable, Sendable {
    /// The numbers of messages.
    public internal(set) var outcomes = MessageOutcomes()
    /// The time at which the consumer last gave up on a message; zero if it never has.
    public internal(set) var lastGivenUp = Timestamp.zero
    /// The time at which a limit or a time to live last deleted a message that had not ended.
    public internal(set) var lastExpired = Timestamp.zero
    /// Whether the numbers belong to the present progress, and not to an earlier record of it.
    public internal(set) var isCurrent = false
    /// The sequences that are not messages of a consumer without filters, modulo 2^64.
    ///
    /// Every other sequence is unread, open or counted. Those that are none of these were deleted.
    var excluded: UInt64 = 0

    func encode(into bytes: inout [UInt8]) {
        for number in [
            outcomes.acknowledged, outcomes.terminated, outcomes.givenUp, outcomes.deleted,
            lastGivenUp.rawValue, lastExpired.rawValue, excluded,
        ] {
            bytes.appendInteger(number)
        }
        bytes.append(isCurrent ? 1 : 0)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> OutcomeCounts {
        var counts = OutcomeCounts()
        counts.outcomes.acknowledged = try reader.integer()
        counts.outcomes.terminated = try reader.integer()
        counts.outcomes.givenUp = try reader.integer()
        counts.outcomes.deleted = try reader.integer()
        counts.lastGivenUp = try reader.identifier()
        counts.lastExpired = try reader.identifier()
        counts.excluded = try reader.integer()
        counts.isCurrent = try reader.integer(UInt8.self) != 0
        return counts
    }
}
