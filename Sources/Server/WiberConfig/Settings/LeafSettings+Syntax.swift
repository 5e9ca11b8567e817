import Foundation
import WiberAuth
import WiberBase
import WiberShardContext

extension LeafSettings.URL {
    /// The end of the error message for an invalid URL, which must not repeat its password.
    static let syntax =
        "expected a URL such as nats-leaf://HOST:7422, tls://USER:PASSWORD@HOST or wss://HOST:443"

    /// Parses `SCHEME://USER:PASSWORD@HOST:PORT/PATH`, of which only the host is required.
    ///
    /// As on nats-server, every scheme but `tls`, `ws` and `wss` stands for plain TCP, the default
    /// port is the same for all schemes, and a user without a password is a token.
    init?(parsing text: String) {
        let separator = text.firstRange(of: "://")
        let scheme = separator.map { text[..<$0.lowerBound].lowercased() }
        var rest = separator.map { text[$0.upperBound...] } ?? text[...]
        var login = Login()
        if let at = rest.lastIndex(of: "@") {
            let parts = rest[..<at]
                .split(separator: ":", maxSplits: 1, omittingEmptySubsequences: false)
            let decoded = parts.compactMap { $0.removingPercentEncoding }
            guard decoded.count == parts.count else { return nil }
            if decoded.count == 2 {
                (login.user, login.password) = (ByteString(decoded[0]), Secret(decoded[1]))
            } else if !decoded[0].isEmpty {
                login.token = Secret(decoded[0])
            }
            rest = rest[at...].dropFirst()
        }
        let host = rest.prefix { $0 != "/" }
        let path = rest[host.endIndex...].prefix { $0 != "?" }
        guard let address = HostPort(String(host), defaultPort: LeafSettings.defaultPort),
            path.utf8.allSatisfy({ 33...126 ~= $0 })
        else { return nil }
        self.init(address)
        self.login = login
        requiresTLS = scheme == "tls" || scheme == "wss"
        if scheme == "ws" || scheme == "wss" {
            webSocketPath = path.split(separator: "/").map { "/" + $0 }.joined()
        }
    }
}

extension LeafSettings.Remote {
    /// Gives the URLs without credentials those of `login`, or else those of another URL.
    mutating func shareLogin(_ login: Login) {
        guard let shared = ([login] + urls.map(\.login)).first(where: { !$0.isAnonymous }) else {
            return
        }
        for index in urls.indices where urls[index].login.isAnonymous { urls[index].login = shared }
    }

    /// Returns a subject for `deny_imports` or `deny_exports`; `nil` if it is invalid.
    static func deniedSubject(_ text: String) -> ByteString? {
        SubjectRule(text, allowsQueue: false) == nil ? nil : ByteString(text)
    }
}
