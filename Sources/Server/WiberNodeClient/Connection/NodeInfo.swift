import WiberManagementAPI

/// The `INFO` with which a Wiber node or another NATS server greets a client.
package struct NodeInfo: Document {
    package let serverName, host: String?
    /// The client ports of the cluster's nodes.
    package let connectUrls: [String]?
    package let authRequired: Bool?
    /// The most bytes in the headers and the payload of a message.
    package let maxPayload: Int?
    /// The text for an NKey to sign.
    package let nonce: String?
    /// The remaining fields are `nil` unless the server is a Wiber node.
    package let wiberVersion, httpAdvertise: String?
    package let httpPort, listenPort: Int?
    package let https, autoCreateTopics: Bool?

    /// Decodes the text after `INFO`, and reports an invalid one as an error of the connection.
    init(json: String) throws(ClientError) {
        guard let info = try? Self(json: Array(json.utf8)) else { throw .unexpected(json) }
        self = info
    }

    /// Whether the node announces other nodes.
    package var isClustered: Bool { (connectUrls?.count ?? 0) > 1 }
}
