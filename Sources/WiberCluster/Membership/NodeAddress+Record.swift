import WiberBase
package import WiberMeta
package import WiberShard

extension NodeAddress {
    /// Where a node of the cluster is.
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
    /// A node at an address, without number or store.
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
