public import WiberBase

/// The reason why a backup cannot be read.
public enum BackupError: Error, Equatable, Sendable, CustomStringConvertible {
    /// A block is corrupt or has an unsupported version.
    case damaged(CodecError)
    /// A block is out of sequence, because blocks are missing, duplicated or reordered.
    case misplaced(BlockKind)
    /// The data ends before the backup does.
    case incomplete
    /// Data follows the end of the backup.
    case tooMuch
    /// The messages do not add up to the totals in the topic block.
    case otherTotals(topic: ByteString, expected: BackupTotals, found: BackupTotals)
    /// The topics do not match the backup's list of contents.
    case otherTopics

    /// The first three bytes of a gzip file (RFC 1952), in little-endian order.
    private static let gzipMagic: UInt64 = 0x08_8B1F

    /// A message for the user that names the problem and the remedy.
    public var description: String {
        switch self {
        case .damaged(.invalid("version", let version)):
            "The backup has format version \(version), but this release reads version"
                + " 3, and \(Block.version) for users. Use the release that wrote it, or take a new backup."
        case .damaged(.invalid("magic", let magic)) where magic & 0xFF_FFFF == Self.gzipMagic:
            "The backup is compressed with gzip. Unpack it with gunzip first."
        case .damaged(let error) where error.isUnknownSetting:
            "The backup has a topic setting that this release does not know (\(error)). Use the"
                + " release that wrote it, or a newer one."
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

extension CodecError {
    /// Whether a topic's configuration was refused for a setting that a later release may define.
    ///
    /// A configuration is decoded only after its checksum has matched, so this is not corruption.
    var isUnknownSetting: Bool {
        guard case .invalid(let field, _) = self else { return false }
        return ["setting", "retention", "dedup", "flags"].contains(field)
    }
}
