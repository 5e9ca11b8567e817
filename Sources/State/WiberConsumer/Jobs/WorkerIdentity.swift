public import WiberBase

/// A queue's worker, as its node describes it with each pull and progress report
/// (docs/design/jobs.md#known-workers).
///
///     byte  size  field
///     0     8     id       never 0
///     8     8     node     the node that reports the end of the connection; 0 for none
///     16    4+n   name     length u32, bytes
///     …     4+n   address  length u32, bytes
public struct WorkerIdentity: Equatable, Sendable {
    /// The size of the longest name or address, in bytes.
    public static let lengthMax = 128

    /// A number that no other worker of the queue has.
    public let id: UInt64
    /// The node that has the worker's connection; `nil` if no connection stands for the worker.
    public let node: NodeID?
    /// The name that the worker has given, or empty.
    public let name: ByteString
    /// The worker's network address, or empty.
    public let address: ByteString

    /// Creates an identity, and cuts texts that are too long.
    public init(id: UInt64, node: NodeID?, name: some UTF8Text, address: some UTF8Text) {
        self.id = max(1, id)
        self.node = node
        self.name = ByteString(bytes: name.utf8.prefix(Self.lengthMax))
        self.address = ByteString(bytes: address.utf8.prefix(Self.lengthMax))
    }

    init(encoded: UnsafeRawBufferPointer) throws(CodecError) {
        var reader = ByteReader(encoded)
        id = try reader.integer()
        let number = try reader.integer(UInt64.self)
        node = number == 0 ? nil : NodeID(number)
        name = ByteString(bytes: try reader.blob(limit: Self.lengthMax))
        address = ByteString(bytes: try reader.blob(limit: Self.lengthMax))
    }

    /// The bytes that travel to the leader.
    public var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendInteger(id)
        bytes.appendInteger(node?.rawValue ?? 0)
        bytes.appendBlob(name.utf8)
        bytes.appendBlob(address.utf8)
        return bytes
    }

    /// Reads only the ID, which is enough for a worker that the leader knows.
    static func id(in encoded: UnsafeRawBufferPointer) -> UInt64? {
        var reader = ByteReader(encoded)
        return try? reader.integer()
    }
}
