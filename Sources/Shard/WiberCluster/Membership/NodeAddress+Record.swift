import WiberBase
package import WiberMeta
package import WiberShardContext

extension NodeAddress {
    /// Creates the address of a cluster member.
    init(_ record: NodeRecord) {
        self.init(
            name: record.name,
            host: record.host,
            port: Int(record.port),
            rpcPort: record.rpcPort == 0 ? nil : Int(record.rpcPort),
            httpPort: Int(record.httpPort),
            listen: record.host
        )
    }
}

extension NodeRecord {
    /// Creates a record for the node at `address`, with a zero number and store ID.
    package init(_ address: NodeAddress) {
        self.init(
            id: .zero,
            name: address.name,
            host: address.host,
            port: UInt16(clamping: address.port),
            rpcPort: UInt16(clamping: address.rpcPort ?? 0),
            httpPort: UInt16(clamping: address.httpPort),
            storeID: .zero
        )
    }
}
