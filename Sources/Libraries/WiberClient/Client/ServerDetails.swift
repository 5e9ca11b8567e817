/// A server's description of itself.
public struct ServerDetails: Sendable, Equatable {
    /// The `host:port` at which the client reached the server.
    public let address: String
    /// The server's name.
    public let name: String
    /// The version of nats-server that the server is, or is compatible with.
    public let version: String
    /// Wiber's version; `nil` for other servers.
    public let wiberVersion: String?
    /// The size of the largest message that the server accepts, with its headers, in bytes.
    public let payloadMax: Int

    /// The `host:port` of the cluster's servers.
    package let cluster: [String]
    let isLameDuck: Bool
    /// Whether the server has lost contact with the majority of its cluster.
    let isCutOff: Bool
    let hasHeaders: Bool
    let hasJetStream: Bool
    let demands: ServerDemands

    /// Whether the server is Wiber, and so has event-time order, dead letters and order by key.
    public var isWiber: Bool { wiberVersion != nil }

    /// Refuses a feature that a node of version 0.4 would take for something else.
    package func requireVersion05() throws {
        guard let wiberVersion, wiberVersion.hasPrefix("0.4.") else { return }
        throw WiberError(
            .unsupported,
            "This request needs version 0.5 on all nodes, but the node at \(address) runs"
                + " \(wiberVersion). Finish the upgrade first."
        )
    }

    /// Reads the JSON of `INFO`.
    init(_ info: JSON, address: String) {
        self.address = address
        name = info["server_name"].text ?? ""
        version = info["version"].text ?? ""
        wiberVersion = info["wiber_version"].text
        payloadMax = min(info["max_payload"].count ?? 1 << 20, 64 << 20)
        cluster = info["connect_urls"].elements.prefix(256).compactMap(\.text)
        isLameDuck = info["ldm"].flag ?? false
        isCutOff = info["wiber_cut_off"].flag ?? false
        hasHeaders = info["headers"].flag ?? false
        hasJetStream = info["jetstream"].flag ?? false
        demands = ServerDemands(info)
    }
}
