public import WiberBase

/// The encoding of a node: its number, name, host, the client, RPC and HTTP ports (16 bits each),
/// and its store ID.
extension MetaCommand {
    static func encode(_ node: NodeRecord, into bytes: inout [UInt8]) {
        bytes.appendInteger(node.id.rawValue)
        bytes.appendString(node.name)
        bytes.appendString(node.host)
        bytes.appendInteger(node.port)
        bytes.appendInteger(node.rpcPort)
        bytes.appendInteger(node.httpPort)
        node.storeID.encode(into: &bytes)
    }

    static func node(_ reader: inout ByteReader) throws(CodecError) -> NodeRecord {
        NodeRecord(
            id: try reader.identifier(),
            name: try reader.string(),
            host: try reader.string(),
            port: try reader.integer(),
            rpcPort: try reader.integer(),
            httpPort: try reader.integer(),
            storeID: try UniqueID.decode(&reader)
        )
    }

    /// Encodes the node list that a cluster sends to a joining node.
    ///
    /// The list starts with a version and a 32-bit count. Each node is encoded as in a command,
    /// followed by ``NodeRecord/since`` (64 bits) and flags (8 bits; 1 means that the node is
    /// leaving).
    public static func encode(_ nodes: [NodeRecord]) -> [UInt8] {
        var bytes: [UInt8] = [version]
        bytes.appendInteger(UInt32(nodes.count))
        for node in nodes {
            encode(node, into: &bytes)
            bytes.appendInteger(node.since.rawValue)
            bytes.append(node.isLeaving ? 1 : 0)
        }
        return bytes
    }

    /// Decodes a node list.
    ///
    /// - Throws: ``CodecError`` for an unknown version, an invalid host, or node numbers that do
    ///   not ascend.
    public static func decodeNodes(
        _ reader: inout ByteReader
    ) throws(CodecError) -> [NodeRecord] {
        try checkVersion(&reader)
        var nodes: [NodeRecord] = []
        for _ in 0..<(try count(&reader)) {
            var record = try node(&reader)
            record.since = try reader.identifier()
            record.isLeaving = try reader.integer(UInt8.self) & 1 != 0
            guard record.id.node == record.id, record.id > (nodes.last?.id ?? .zero),
                HostName.isValid(record.host)
            else { throw .invalid(field: "node", value: record.id.rawValue) }
            nodes.append(record)
        }
        return nodes
    }
}
