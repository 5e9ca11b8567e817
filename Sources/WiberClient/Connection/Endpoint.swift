/// The host and port of a server.
struct Endpoint: Hashable, CustomStringConvertible {
    let host: String
    let port: Int

    var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// Parses `nats://HOST:PORT`, `HOST:PORT`, `HOST` or `[::1]:PORT`.
    init?(_ text: Substring) {
        var rest = text.drop(while: \.isWhitespace)
        while let last = rest.last, last.isWhitespace || last == "/" { rest.removeLast() }
        for scheme in ["nats://", "wiber://", "tcp://"] { rest = rest.trimmingPrefix(scheme) }
        var host = rest.prefix { $0 != ":" }
        if rest.hasPrefix("["), let end = rest.firstIndex(of: "]") {
            host = rest[..<end].dropFirst()
            rest = rest[end...].dropFirst()
        } else {
            rest = rest[host.endIndex...]
        }
        let isHost = host.utf8.allSatisfy { $0 > 32 && !"/@".utf8.contains($0) }
        guard isHost, (1...255).contains(host.utf8.count), rest.isEmpty || rest.hasPrefix(":"),
            let port = rest.isEmpty ? 4_222 : Int(rest.dropFirst()), (1...65_535).contains(port)
        else { return nil }
        self.host = String(host)
        self.port = port
    }

    /// Parses a comma-separated list, which must not be empty.
    static func list(_ text: String) throws -> [Endpoint] {
        let words = text.split(separator: ",")
        let endpoints = words.compactMap(Endpoint.init)
        guard !endpoints.isEmpty, endpoints.count == words.count else {
            // The part before an @ may be a password.
            let shown = text.lastIndex(of: "@").map { "…\(text[$0...])" } ?? text
            throw WiberError(
                .invalidArgument,
                "Invalid server URL '\(shown)'. Use nats://HOST:PORT, and separate several with"
                    + " commas."
            )
        }
        return endpoints
    }
}
