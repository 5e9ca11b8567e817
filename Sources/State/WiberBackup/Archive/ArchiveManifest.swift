public import WiberBase
import WiberMeta

/// The object from which a topic can be restored without its cluster
/// (docs/design/backups.md#manifests).
///
/// The newest manifest in a topic's folder is valid. All objects that it names exist.
///
///     size  field
///     4     magic          "WAM1"
///     4     checksum       CRC-32C of all later bytes
///     8     takenAt
///     16    firstSequence, nextSequence
///     4+n   configuration  version u8 and settings, encoded as in the meta log
///     4+n   ranges         their number, and each as an ``ArchivedRange``
///     4     consumerCount
///     4+n   consumers      the number of pieces, and each with its length u32
///
/// A later format must have another digit in its magic, and keep the checksum in its place.
public struct ArchiveManifest: Equatable, Sendable {
    /// The name of an empty object that keeps the folder of a deleted topic from being collected.
    public static let keepMarker = "keep"
    private static let magic: UInt32 = 0x314d_4157

    /// The time at which the manifest was written, by the leader's clock.
    public var takenAt = Timestamp.zero
    /// The sequence of the oldest retained message; the first object may have earlier ones.
    public var firstSequence = Sequence(1)
    /// The sequence after the topic's last message, which may not be archived yet.
    public var nextSequence = Sequence(1)
    /// The topic's settings.
    public var configuration: TopicConfiguration
    /// The archived ranges, in order.
    public var ranges: [ArchivedRange] = []
    /// The number of the topic's durable consumers.
    public var consumerCount: UInt32 = 0
    /// The checkpoint of the consumers, in the pieces that ``ConsumerBlock``s carry.
    public var consumers: [[UInt8]] = []

    /// Creates the manifest of an empty topic.
    public init(_ configuration: TopicConfiguration) { self.configuration = configuration }

    /// The object's bytes.
    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendInteger(Self.magic)
        bytes.appendInteger(UInt32(0))
        for field in [takenAt.rawValue, firstSequence.rawValue, nextSequence.rawValue] {
            bytes.appendInteger(field)
        }
        bytes.appendBlob(MetaCommand.encodeVersioned(configuration))
        bytes.appendInteger(UInt32(ranges.count))
        for range in ranges { range.encode(into: &bytes) }
        bytes.appendInteger(consumerCount)
        bytes.appendInteger(UInt32(consumers.count))
        for piece in consumers { bytes.appendBlob(piece) }
        bytes.setInteger(CRC32C.checksum(bytes, in: 8..<bytes.count), at: 4)
        return bytes
    }

    /// Decodes a manifest, or returns `nil` if it is intact but has the format of a later release.
    fileprivate static func decode(_ bytes: UnsafeRawBufferPointer) throws(CodecError) -> Self? {
        var reader = ByteReader(bytes)
        let magic = try reader.integer(UInt32.self)
        guard magic << 8 == Self.magic << 8, magic >= Self.magic else {
            throw .invalid(field: "magic", value: UInt64(magic))
        }

        let checksum = try reader.integer(UInt32.self)
        guard checksum == CRC32C.checksum(UnsafeRawBufferPointer(rebasing: bytes[8...])) else {
            throw .checksumMismatch(field: "the manifest")
        }
        guard magic == Self.magic else { return nil }
        do {
            return try decodeFields(&reader)
        } catch {
            if case .invalid("version", _) = error { return nil }
            guard error.isUnknownSetting else { throw error }
            return nil
        }
    }

    private static func decodeFields(_ reader: inout ByteReader) throws(CodecError) -> Self {
        let takenAt: Timestamp = try reader.identifier()
        let (first, next): (Sequence, Sequence) = (try reader.identifier(), try reader.identifier())
        var settings = ByteReader(try reader.slice(Int(try reader.integer(UInt32.self))))
        var manifest = Self(try MetaCommand.decodeVersioned(&settings))
        (manifest.takenAt, manifest.firstSequence, manifest.nextSequence) = (takenAt, first, next)
        var end = Sequence.zero
        for _ in 0..<(try reader.integer(UInt32.self)) {
            let range = try ArchivedRange(&reader)
            guard end == .zero || range.sequences.lowerBound == end else {
                throw .invalid(field: "range", value: range.sequences.lowerBound.rawValue)
            }
            end = range.sequences.upperBound
            manifest.ranges.append(range)
        }
        guard first > .zero, max(first, end) <= next, next.rawValue < MessageBlock.sequenceEnd
        else {
            throw .invalid(field: "nextSequence", value: next.rawValue)
        }
        manifest.consumerCount = try reader.integer()
        for _ in 0..<(try reader.integer(UInt32.self)) {
            manifest.consumers.append(try reader.blob())
        }
        return manifest
    }
}

extension ArchiveStore {
    /// Reads the valid manifest in a topic's folder, or returns `nil` if the folder has none.
    public func newestManifest(
        in folder: String
    ) throws(ArchiveError)
        -> (name: ArchiveName, manifest: ArchiveManifest)?
    {
        let names = try list(folder).compactMap { ArchiveName(file: $0) }
        guard let name = names.filter({ $0.kind == .manifest }).max() else { return nil }
        let (path, everything) = (folder + "/" + name.file, 0..<ArchivedRange.sizeMax)
        guard let manifest = try read(path, everything, decode: ArchiveManifest.decode) else {
            throw .failed(
                what: "read \(path)",
                reason: "A newer release has written it. Use that release, or a later one."
            )
        }
        return (name, manifest)
    }
}
