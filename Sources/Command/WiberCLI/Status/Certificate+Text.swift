import WiberAdminClient

extension ClusterReport.Certificate {
    private static let portNames = [
        "clients": "client", "http": "HTTP", "peers": "peer", "websocket": "WebSocket",
        "mqtt": "MQTT", "leafnodes": "leaf node",
    ]
    private static let kindNames = ["chain": "A chain certificate", "authority": "An authority"]

    var isExpired: Bool { state == "expired" }
    var isExpiring: Bool { state == "expiring" }

    /// The text for the table of nodes, with capitals if the certificate needs attention.
    var cell: String {
        guard !isExpired else { return "EXPIRED" }
        let left = Units.age(seconds: UInt64(max(0, Units.secondsUntil(notAfter))))
        return isExpiring ? "EXPIRES in \(left)" : "expires in \(left)"
    }

    /// A sentence about the certificate of `node`; `nil` if it needs no attention.
    func warning(node: String) -> String? {
        guard isExpired || isExpiring else { return nil }
        let subject = Self.kindNames[kind] ?? "The certificate"
        let ports = ports.compactMap { Self.portNames[$0] }
        let list = [ports.dropLast().joined(separator: ", "), ports.last ?? ""]
            .filter { !$0.isEmpty }.joined(separator: " and ")
        return "\(subject) of \(node)'s \(list) \(ports.count == 1 ? "port" : "ports")"
            + " \(isExpired ? "expired" : "expires") at \(notAfter.prefix(19))Z."
    }
}
