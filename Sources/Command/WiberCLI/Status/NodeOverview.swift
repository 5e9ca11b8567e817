import Foundation

/// A node's state, read from one element of `nodes` in `/api/cluster`.
struct NodeOverview {
    let id: String
    /// `alive`, `suspect` or `dead`.
    let state: String
    /// When the node entered its state.
    let since: Date?
    let isDrained: Bool
    let isLeaving: Bool
    let address: String
    /// The HTTP port, or the advertised HTTP address if there is one.
    let httpPort: String
    /// Its role in the meta group: `voter`, `learner`, `none` or `unknown`.
    let metaRole: String
    let replicas: Int
    let leaders: Int
    let roundTripMilliseconds: Double?
    /// `ok`, `warn`, `outlier` or `unsynchronized`; `nil` if the answering node is too old to know.
    let clock: String?
    /// Its clock minus cluster time.
    let clockOffsetMilliseconds: Double?
    /// Its certificate that expires first; `nil` if it uses no TLS.
    let certificate: CertificateOverview?
    let tags: [String]
    let version: String?
    /// The feature levels that it supports, such as `1-5`.
    let levels: String?

    init(_ fields: [String: Any]) {
        id = fields["id"] as? String ?? ""
        state = fields["state"] as? String ?? ""
        since = (fields["since"] as? String).flatMap {
            try? Date("\($0.prefix(19))Z", strategy: .iso8601)
        }
        isDrained = fields["drained"] as? Bool ?? false
        isLeaving = fields["leaving"] as? Bool ?? false
        let own = "\(Terminal.text(fields["host"])):\(Terminal.text(fields["port"]))"
        address = fields["advertise"] as? String ?? own
        httpPort = Terminal.text(fields["http_advertise"] ?? fields["http_port"])
        metaRole = fields["meta"] as? String ?? "unknown"
        replicas = fields["replicas"] as? Int ?? 0
        leaders = fields["leaders"] as? Int ?? 0
        roundTripMilliseconds = fields["rtt_ms"] as? Double
        clock = fields["clock"] as? String
        clockOffsetMilliseconds = fields["clock_offset_ms"] as? Double
        certificate = (fields["certificate"] as? [String: Any]).flatMap { CertificateOverview($0) }
        tags = fields["tags"] as? [String] ?? []
        version = fields["version"] as? String
        if let low = fields["feature_level_min"] as? Int,
            let high = fields["feature_level_max"] as? Int
        {
            levels = low == high ? "\(low)" : "\(low)-\(high)"
        } else {
            levels = nil
        }
    }

    var isUp: Bool { state == "alive" }
}
