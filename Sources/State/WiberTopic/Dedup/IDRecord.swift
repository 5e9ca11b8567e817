public import WiberBase

/// The digest of a stored message's ID, and the place of that message.
public struct IDRecord: Equatable, Sendable {
    /// The digest of the ID, or of the payload if the topic deduplicates by content.
    public var digest: Digest128
    /// The message's sequence.
    public var sequence: Sequence
    /// The message's timestamp.
    public var time: Timestamp
    /// The log entry that contains the message; zero if the record was read from a file.
    public var index: LogIndex

    /// Creates a record.
    @inlinable
    public init(digest: Digest128, sequence: Sequence, time: Timestamp, index: LogIndex) {
        self.digest = digest
        self.sequence = sequence
        self.time = time
        self.index = index
    }

    /// Creates the record of a row of the entry at `index`, or fails if the row has no digest.
    public init?(_ row: StoredRow, in index: LogIndex) {
        guard let digest = row.digest else { return nil }
        self.init(digest: digest, sequence: row.sequence, time: row.time, index: index)
    }
}

/// A summary of consecutive IDs on disk, which tells retention what the log must keep.
public struct IDSpan: Equatable, Sendable {
    /// The sequences from the first to the last message with an ID.
    public var sequences: ClosedRange<Sequence>
    /// The timestamp of the last message.
    public var lastTime: Timestamp
    /// The number of IDs.
    public var count: Int

    /// Creates a summary.
    public init(
        sequences: ClosedRange<Sequence>,
        lastTime: Timestamp,
        count: Int
    ) {
        self.sequences = sequences
        self.lastTime = lastTime
        self.count = count
    }

    /// Summarizes records in log order, or returns `nil` if there are none.
    public init?(_ records: ArraySlice<IDRecord>) {
        guard let first = records.first, let last = records.last else { return nil }
        self.init(
            sequences: first.sequence...last.sequence,
            lastTime: last.time,
            count: records.count
        )
    }
}
