import WiberBase
import WiberShardContext

/// Open connections by the name of their user.
struct UserConnections {
    private var connections: [ByteString: Set<ConnectionID>] = [:]

    /// The names that have a connection, in order.
    var names: [ByteString] { connections.keys.sorted() }

    /// The connections with a name, oldest first.
    subscript(name: ByteString) -> [ConnectionID] {
        connections[name]?.sorted { $0.rawValue < $1.rawValue } ?? []
    }

    mutating func insert(_ connection: ConnectionID, of name: ByteString) {
        connections[name, default: []].insert(connection)
    }

    mutating func remove(_ connection: ConnectionID, of name: ByteString) {
        connections[name]?.remove(connection)
        if connections[name]?.isEmpty == true { connections[name] = nil }
    }
}
