/// A parsed list of server URLs, which prints without its credentials.
package struct ServerList: CustomStringConvertible {
    /// The servers, of which there is at least one.
    package private(set) var endpoints: [ServerEndpoint] = []
    /// The credentials in the first URL, which apply to all servers.
    package private(set) var credentials: Credentials?
    /// Whether a URL starts with `tls://`, which applies to all servers.
    package private(set) var requiresTLS = false

    /// Parses comma-separated `[SCHEME://][USER:PASSWORD@ | TOKEN@]HOST[:PORT]`.
    package init(_ text: String) throws {
        for word in text.split(separator: ",") {
            var rest = word.drop(while: \.isWhitespace)
            requiresTLS = requiresTLS || rest.hasPrefix("tls://")
            let scheme = ["nats://", "tls://", "wiber://", "tcp://"].first { rest.hasPrefix($0) }
            rest = rest.dropFirst(scheme?.count ?? 0)
            if let end = rest.lastIndex(of: "@") {
                // A comma in a password must not turn the part before it into a host.
                guard let found = Self.credentials(in: rest[..<end]),
                    endpoints.isEmpty || found == credentials
                else { throw Self.invalid(text) }
                credentials = found
                rest = rest[end...].dropFirst()
            }
            guard let endpoint = ServerEndpoint(rest) else { throw Self.invalid(text) }
            endpoints.append(endpoint)
        }
        guard !endpoints.isEmpty else { throw Self.invalid(text) }
    }

    /// The URLs without credentials.
    package var description: String {
        endpoints.map { "\(requiresTLS ? "tls" : "nats")://\($0)" }.joined(separator: ",")
    }

    /// The error for a list that cannot be parsed, which omits everything before the last `@`.
    package static func invalid(_ text: String) -> WiberError {
        let shown = text.lastIndex(of: "@").map { "…\(text[$0...])" }
        let advice =
            shown == nil
            ? "Use nats://HOST:PORT, and separate several with commas."
            : "Use nats://USER:PASSWORD@HOST:PORT with the same credentials for all servers, and"
                + " percent-encode commas, slashes and percent signs in them."
        return WiberError(.invalidArgument, "Invalid server URL '\(shown ?? text)'. \(advice)")
    }

    private static func credentials(in text: Substring) -> Credentials? {
        let parts = text.parts(between: ":", maxSplits: 1)
        let decoded = parts.compactMap { percentDecoded($0[...]) }
        guard !text.isEmpty, !text.contains("/"), decoded.count == parts.count else { return nil }
        return parts.count == 1 ? .token(decoded[0]) : .user(decoded[0], password: decoded[1])
    }

    private static func percentDecoded(_ text: Substring) -> String? {
        let parts = text.utf8.split(separator: UInt8(ascii: "%"), omittingEmptySubsequences: false)
        var bytes = Array(parts[0])
        for part in parts.dropFirst() {
            let digits = String(decoding: part.prefix(2), as: UTF8.self)
            guard part.count >= 2, let byte = UInt8(digits, radix: 16) else { return nil }
            bytes += [byte] + part.dropFirst(2)
        }
        return String(validating: bytes, as: UTF8.self)
    }
}
