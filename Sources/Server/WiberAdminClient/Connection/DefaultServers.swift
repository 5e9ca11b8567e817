import WiberClient
import WiberNodeClient

/// Chooses the servers for a client command that was run without `--server`.
enum DefaultServers {
    private static let singleNode = "nats://127.0.0.1:4222"
    /// The first ports that `wiber cluster up` uses without a configuration file.
    private static let defaultCluster = (9_101...9_103).map { "nats://127.0.0.1:\($0)" }
        .joined(separator: ",")

    /// Returns a comma-separated list of URLs.
    ///
    /// The order is `WIBER_SERVER`, `NATS_URL`, a Wiber node on port 4222, and the cluster of
    /// `wiber cluster up`. The last resort is port 4222, where another NATS server may listen.
    /// The search sends no credentials.
    static func find(environment: [String: String], tls: TLSOptions?) -> String {
        find(environment: environment) { urls in
            let info = try? Servers(urls).first { try Connection($0).readInfo(tls: tls) }
            return info?.firstRange(of: #""wiber_version":"#) != nil
        }
    }

    static func find(environment: [String: String], isWiber: (String) -> Bool) -> String {
        for name in ["WIBER_SERVER", "NATS_URL"] {
            if let servers = environment[name], !servers.isEmpty { return servers }
        }
        if isWiber(singleNode) { return singleNode }
        if let servers = LocalCluster.servers(environment: environment) { return servers }
        return isWiber(defaultCluster) ? defaultCluster : singleNode
    }
}
