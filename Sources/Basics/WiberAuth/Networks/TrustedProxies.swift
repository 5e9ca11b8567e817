/// The proxies that may state the address of an HTTP client in `X-Forwarded-For`
/// (docs/design/security.md#proxies).
public struct TrustedProxies: Equatable, Sendable {
    /// The longest chain of proxies that is followed.
    private static let hopsMax = 16

    /// The addresses of the proxies.
    public var networks: [IPNetwork] = []

    /// Creates a list that trusts no proxy.
    public init() {}

    /// Returns the IP address of a request's client, or `nil` if no trusted proxy has stated one.
    ///
    /// Each proxy appends the address of its own peer. The client is therefore the last entry that
    /// is no trusted proxy, and it may have forged all entries before that.
    ///
    /// - Parameters:
    ///   - peer: The other end of the connection, with or without a port.
    ///   - values: The values of all `X-Forwarded-For` fields, in their order.
    /// - Returns: A valid address, without brackets or a port.
    public func client(
        behind peer: String,
        forwardedFor values: @autoclosure () -> [ArraySlice<UInt8>]
    ) -> String? {
        guard !networks.isEmpty,
            let sender = IPNetwork(address: Self.host(in: Array(peer.utf8)[...])), trusts(sender)
        else { return nil }
        let hops = values().flatMap { $0.split { ", \t".utf8.contains($0) } }
        var client: String?
        for host in hops.suffix(Self.hopsMax).reversed().map(Self.host) {
            guard let address = IPNetwork(address: host) else { break }
            client = String(decoding: host, as: UTF8.self)
            guard trusts(address) else { break }
        }
        return client
    }

    private func trusts(_ address: IPNetwork) -> Bool { networks.contains { $0.contains(address) } }

    /// Removes the port of `1.2.3.4:5` or `[::1]:5`, which some load balancers add.
    private static func host(in text: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
        if text.first == UInt8(ascii: "[") {
            return text.dropFirst().prefix { $0 != UInt8(ascii: "]") }
        }
        let colon = UInt8(ascii: ":")
        return text.count(where: { $0 == colon }) == 1 ? text.prefix { $0 != colon } : text
    }
}
