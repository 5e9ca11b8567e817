public import WiberBase

/// The identity of a data directory, stored in the file `super`.
///
///     byte  size  field
///     0     16    see ``TwoCopyRecord``; magic "WSB1"
///     16    8     format         the version of the whole directory
///     24    16    clusterID      zero until the node is part of a cluster
///     40    16    storeID        chosen at random when the directory was created
///     56    16    bootID         of the machine when the directory was last opened
///     72    8     nodeID
///     80    8     incarnation    how often the directory was opened
///     88    8     walFileCount   write-ahead log files 1 ... n exist
///     96    4+n   nodeName       length u32, bytes
///     …     2     level          the highest feature level seen here
///     …     4+n   software       the release that last opened it; length u32, bytes
///     …           zeros up to 4096
///
/// Every future format must keep these fields, so that any release can name the release that is
/// needed.
public struct Superblock: Equatable, Sendable {
    /// The only format version that this release reads and writes.
    public static let formatVersion: UInt64 = 8
    /// The file, relative to the data directory.
    package static let path = "super"

    /// The version of this record, which each change increments.
    public internal(set) var generation: UInt64 = 1
    /// The cluster's ID, or zero until the cluster has formed
    /// (docs/design/membership.md#cluster-formation).
    public internal(set) var clusterID = UniqueID.zero
    /// A random ID of this directory's contents, which changes if the directory is wiped.
    public internal(set) var storeID: UniqueID
    /// The machine's boot ID when the directory was last opened.
    public internal(set) var bootID: UniqueID
    /// The node's number in the cluster.
    public internal(set) var nodeID: NodeID
    /// The node's name in the configuration.
    public internal(set) var nodeName: String
    /// The number of times that the directory was opened, including this one.
    public internal(set) var incarnation: UInt64 = 0
    var walFileCount: UInt64 = 0
    /// The highest feature level seen here, which is durable before any data that needs it.
    public internal(set) var level = FeatureLevel.base
    /// The release that last opened the directory, or empty if it is unknown.
    public internal(set) var software = ""
}

extension Superblock {
    /// Returns the error for a directory of a format that this release cannot read, or `nil`.
    ///
    /// It writes nothing, so it can run before the directory is locked. A missing, unreadable or
    /// damaged superblock gives `nil`, and is reported when the log is opened.
    public static func formatRefusal(on disk: any Disk) -> LogError? {
        var records = RecordRecovery(disk)
        do throws(LogError) {
            _ = try records.superblock()
            return nil
        } catch {
            guard case .unknownFormat = error else { return nil }
            return error
        }
    }
}

extension Superblock: TwoCopyRecord {
    static let magic: UInt32 = 0x3142_5357
    static let recordSize = 4_096

    func encodeFields(into bytes: inout [UInt8]) {
        bytes.appendInteger(Self.formatVersion)
        for id in [clusterID, storeID, bootID] {
            bytes.appendInteger(id.high)
            bytes.appendInteger(id.low)
        }
        bytes.appendInteger(nodeID.rawValue)
        bytes.appendInteger(incarnation)
        bytes.appendInteger(walFileCount)
        bytes.appendString(nodeName)
        bytes.appendInteger(level.rawValue)
        bytes.appendString(software)
    }

    static func decodeFields(
        _ reader: inout ByteReader,
        generation: UInt64
    ) throws(CodecError) -> Superblock {
        let format = try reader.integer(UInt64.self)
        guard format == formatVersion else {
            throw .invalid(field: "format", value: format)
        }
        return try decodeLayout(&reader, generation: generation)
    }

    /// The release that wrote a superblock of an unknown format.
    static func writer(ofUnknown slot: UnsafeRawBufferPointer) -> String {
        var reader = ByteReader(slot, at: 24)
        let software = (try? decodeLayout(&reader, generation: 0))?.software ?? ""
        return SoftwareName.isValid(software) ? software : ""
    }

    private static func decodeLayout(
        _ reader: inout ByteReader,
        generation: UInt64
    ) throws(CodecError) -> Superblock {
        let clusterID = try UniqueID.decode(&reader)
        var block = Superblock(
            storeID: try .decode(&reader),
            bootID: try .decode(&reader),
            nodeID: try reader.identifier(),
            nodeName: ""
        )
        block.generation = generation
        block.clusterID = clusterID
        block.incarnation = try reader.integer()
        block.walFileCount = try reader.integer()
        block.nodeName = try reader.string(limit: 1_024)
        block.level = FeatureLevel(rawValue: try reader.integer())
        block.software = try reader.string(limit: 255)
        return block
    }

    /// The initial value of the checksums in write-ahead log headers.
    ///
    /// It keeps a client from publishing bytes that look like a batch of this log.
    var salt: UInt32 {
        var bytes: [UInt8] = []
        bytes.appendInteger(storeID.high)
        bytes.appendInteger(storeID.low)
        return CRC32C.checksum(bytes)
    }
}
