import Foundation

/// A node's certificate that expires first, read from `nodes[].certificate` in `/api/cluster`.
struct CertificateOverview {
    private static let portNames = ["clients": "client", "http": "HTTP", "peers": "peer"]
    private static let kindNames = ["chain": "A chain certificate", "authority": "An authority"]

    let isExpired: Bool
    let isExpiring: Bool
    private let notAfter: Date
    private let kind: String
    private let ports: [String]

    init?(_ fields: [String: Any]) {
        guard let text = fields["not_after"] as? String,
            let date = try? Date("\(text.prefix(19))Z", strategy: .iso8601)
        else { return nil }
        notAfter = date
        isExpired = fields["state"] as? String == "expired"
        isExpiring = fields["state"] as? String == "expiring"
        kind = fields["kind"] as? String ?? ""
        ports = (fields["ports"] as? [String] ?? []).compactMap { Self.portNames[$0] }
    }

    /// The text for the table of nodes, with capitals if the certificate needs attention.
    var cell: String {
        guard !isExpired else { return "EXPIRED" }
        let left = Units.age(seconds: UInt64(max(0, notAfter.timeIntervalSinceNow)))
        return isExpiring ? "EXPIRES in \(left)" : "expires in \(left)"
    }

    /// A sentence about the certificate of `node`; `nil` if it needs no attention.
    func warning(node: String) -> String? {
        guard isExpired || isExpiring else { return nil }
        let subject = Self.kindNames[kind] ?? "The certificate"
        let list = [ports.dropLast().joined(separator: ", "), ports.last ?? ""]
            .filter { !$0.isEmpty }.joined(separator: " and ")
        return "\(subject) of \(node)'s \(list) \(ports.count == 1 ? "port" : "ports")"
            + " \(isExpired ? "expired" : "expires") at \(notAfter.ISO8601Format())."
    }
}
