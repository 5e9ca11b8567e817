public import WiberBase

/// Why bytes are no whole backup, and what to do.
public enum BackupError: Error, Equatable, Sendable, CustomStringConvertible {
    /// A block is not what was written.
    case damaged(CodecError)
    /// A block stands where it does not belong: others are missing, doubled or in another order.
    case misplaced(BlockKind)
    /// The bytes end before the backup does.
    case incomplete
    /// Something comes after the end.
    case tooMuch
    /// The messages are not those that the topic had.
    case otherTotals(topic: String, expected: BackupTotals, found: BackupTotals)
    /// The topics are not those that the backup says it has.
    case otherTopics

    /// What is wrong, and what to do.
    public var description: String {
        switch self {
        case .damaged(.invalid("version", let version)):
            "The backup has format version \(version), but this release reads version"
                + " \(Block.version). Use the release that wrote it, or take a new backup."
        case .damaged(let error):
            "The backup is damaged: \(error). Use another copy."
        case .misplaced(let kind):
            "The backup is damaged: unexpected block of kind \(kind). Use another copy."
        case .incomplete:
            "The backup is incomplete and was probably interrupted. Use another backup, or"
                + " take a new one."
        case .tooMuch:
            "The file has extra data after the end of the backup. Use another copy."
        case .otherTotals(let topic, let expected, let found):
            "Topic \(topic) had \(expected.messages) messages (\(expected.bytes) bytes), but"
                + " the backup contains \(found.messages) (\(found.bytes) bytes). Take a new"
                + " backup."
        case .otherTopics:
            "The files do not match the backup's list of topics. Use another copy."
        }
    }
}
