import WiberManagementAPI
import WiberTerminal

extension ClusterReport.Certificate {
    var isExpired: Bool { state == "expired" }
    var isExpiring: Bool { state == "expiring" }

    /// The text for the table of nodes, with capitals if the certificate needs attention.
    var cell: String {
        guard !isExpired else { return "EXPIRED" }
        let left = Units.age(seconds: UInt64(max(0, Units.secondsUntil(notAfter))))
        return isExpiring ? "EXPIRES in \(left)" : "expires in \(left)"
    }
}
