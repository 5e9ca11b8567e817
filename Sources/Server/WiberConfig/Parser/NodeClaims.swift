/// Finds node IDs and ports that a configuration uses twice.
///
/// It accepts incomplete nodes, so that an error in one field does not hide a conflict in another.
struct NodeClaims {
    /// One port of a node.
    struct Port {
        /// The configuration key, such as `rpc_port`.
        var key: String
        var number: Int
        /// Whether the number is derived from the node's client port.
        var isDefault = false
    }

    private var count = 0
    private var ids: Set<String> = []
    /// The first user of each port, keyed by host and port number.
    private var users: [String: (node: String, port: Port)] = [:]

    /// Records a node, and returns an error message for each conflict.
    ///
    /// `id` and `host` are `nil` if they are missing or invalid.
    mutating func add(id: String?, host: String?, ports: [Port]) -> [String] {
        count += 1
        var conflicts: [String] = []
        if let id, !ids.insert(id).inserted {
            conflicts.append("Duplicate node ID '\(id)'. Each node needs its own ID.")
        }
        let node = id ?? "node \(count)"
        // The ports of a node without a host can only conflict with each other.
        var machine = host?.lowercased() ?? "unknown \(count)"
        if machine == "localhost" { machine = "127.0.0.1" }
        for port in ports {
            let address = "\(machine) \(port.number)"
            guard let other = users[address] else {
                users[address] = (node, port)
                continue
            }
            // Equal defaults follow from equal client ports, which are already reported.
            if port.isDefault, other.port.isDefault, port.key == other.port.key { continue }
            conflicts.append(
                "Port \(port.number) is both the \(other.port.key) of \(other.node) and the"
                    + " \(port.key) of \(node). Change one of them."
            )
        }
        return conflicts
    }
}
