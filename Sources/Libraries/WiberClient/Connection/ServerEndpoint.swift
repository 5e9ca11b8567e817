/// The host and port of a server.
package struct ServerEndpoint: Hashable, Sendable, CustomStringConvertible {
    /// A host name or IP address.
    package let host: String
    /// The TCP port, from 1 to 65535.
    package let port: Int

    /// `host:port`.
    package var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }

    /// Parses `HOST:PORT`, `HOST` or `[::1]:PORT`.
    init?(_ text: Substring) {
        var rest = text.drop(while: \.isWhitespace)
        while let last = rest.last, last.isWhitespace || last == "/" { rest.removeLast() }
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
}
