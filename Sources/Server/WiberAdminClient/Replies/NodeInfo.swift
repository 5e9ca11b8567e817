/// The `INFO` with which a Wiber node or another NATS server greets a client.
package struct NodeInfo: JSONReply {
    package let serverName, host: String?
    /// The client ports of the cluster's nodes.
    let connectUrls: [String]?
    let authRequired: Bool?
    /// The text for an NKey to sign.
    let nonce: String?
    /// The remaining fields are `nil` unless the server is a Wiber node.
    let wiberVersion, httpAdvertise: String?
    let httpPort, listenPort: Int?
    let https, autoCreateTopics: Bool?

    /// Whether the node announces other nodes.
    package var isClustered: Bool { (connectUrls?.count ?? 0) > 1 }
}
