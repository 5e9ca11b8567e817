import WiberAuth
import Yams

extension HTTPSettings {
    /// Reads the `http` section, and reports its problems to `reader`.
    static func read(_ node: Node?, with reader: inout ConfigurationReader) -> HTTPSettings {
        var http = HTTPSettings()
        let known = ["allowed_hosts", "console", "public_monitoring", "trusted_proxies"]
        guard let node, let fields = reader.fields(node, "http", known: known) else { return http }
        for entry in reader.list(fields["allowed_hosts"], "http.allowed_hosts") ?? [] {
            if let name = reader.host(entry, "http.allowed_hosts") {
                http.allowedHosts.append(name)
            }
        }
        for entry in reader.list(fields["trusted_proxies"], "http.trusted_proxies") ?? [] {
            guard let text = reader.text(entry, "http.trusted_proxies") else { continue }
            if let network = IPNetwork(cidr: text.utf8) ?? IPNetwork(address: text.utf8) {
                http.trustedProxies.networks.append(network)
            } else {
                reader.error(
                    entry,
                    "Invalid http.trusted_proxies '\(text)': expected an IP address, or a network"
                        + " such as 10.0.0.0/24."
                )
            }
        }
        let names = ConsoleAccess.allCases.map(\.rawValue)
        let name = reader.choice(fields["console"], "http.console", among: names)
        http.console = name.flatMap { ConsoleAccess(rawValue: $0) } ?? http.console
        http.hasPublicMonitoring =
            reader.flag(fields["public_monitoring"], "http.public_monitoring") ?? false
        return http
    }
}
