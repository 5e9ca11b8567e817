import Yams

extension HTTPSettings {
    /// Reads the `http` section, and reports its problems to `reader`.
    static func read(_ node: Node?, with reader: inout ConfigurationReader) -> HTTPSettings {
        var http = HTTPSettings()
        let known = ["allowed_hosts", "console", "public_monitoring"]
        guard let node, let fields = reader.fields(node, "http", known: known) else { return http }
        for entry in reader.list(fields["allowed_hosts"], "http.allowed_hosts") ?? [] {
            if let name = reader.host(entry, "http.allowed_hosts") {
                http.allowedHosts.append(name)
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
