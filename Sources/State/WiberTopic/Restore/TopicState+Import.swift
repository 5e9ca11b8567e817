public import WiberBase

/// The limits and the progress of an import, whose chunks ``ImportChunks`` builds.
extension TopicState {
    /// The approximate memory, in bytes, that a restore may use to track gaps.
    public static let importedRemovalBytesMax: UInt64 = 1 << 30
    /// The limit for imported timestamps, which leaves space for those of later messages.
    static let timeMax = Timestamp(ImportedMessage.numberEnd)

    /// The next sequence at the end of the log, including uncommitted entries.
    public var importNext: Sequence { tail.nextSequence }
    /// The number and size of the retained messages, including uncommitted entries.
    public var importTotals: (messages: UInt64, bytes: UInt64) {
        (tail.liveMessages, tail.liveBytes)
    }

    /// The first message in `range` that a restore has imported and not deleted, if there is one.
    public func firstImported(in range: Range<Sequence>) -> Sequence? {
        let first = removals.firstKept(from: max(range.lowerBound, tail.firstSequence))
        return first < min(range.upperBound, tail.nextSequence) ? first : nil
    }
}
