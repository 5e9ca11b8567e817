import WiberBase

/// The cluster at the other end of a leaf node connection, from which interest or a message came.
///
/// Neither is ever sent back to its origin, on any connection of any node
/// (docs/design/protocols.md#leaf-nodes).
///
///     byte  size  field
///     0     1     role   1 for a hub, 0 for a leaf
///     1     4+n   name   length u32, bytes
public struct LeafOrigin: Hashable, Sendable {
    private static let nameMax = 1 << 10

    /// The name of the cluster.
    public let name: [UInt8]
    /// Whether the cluster is a hub of this one.
    public let isHub: Bool

    /// Creates an origin from the first 1,024 bytes of `name`.
    public init(name: String, isHub: Bool) {
        self.name = Array(name.utf8.prefix(Self.nameMax))
        self.isHub = isHub
    }

    init(from reader: inout ByteReader) throws(CodecError) {
        let role = try reader.integer(UInt8.self)
        guard role < 2 else { throw .invalid(field: "role", value: UInt64(role)) }
        (isHub, name) = (role == 1, try reader.blob(limit: Self.nameMax))
    }

    var encodedLength: Int { 5 + name.count }

    func encode(into bytes: inout [UInt8]) {
        bytes.append(isHub ? 1 : 0)
        bytes.appendBlob(name)
    }
}
