/// A node in the format of the configuration file, with the same default ports.
///
/// It needs `host` and `port`, unless it is empty and replaces a node at the same address.
package struct NodeRequest: RequestDocument, Equatable {
    package static let example = #"{"id":"n4","host":"10.0.0.4","port":4222}"#

    package var id, host: String?
    package var port, rpcPort, httpPort: Int?

    package init() {}

    package init(id: String, host: String, port: Int, rpcPort: Int?, httpPort: Int?) {
        self.id = id
        self.host = host
        self.port = port
        self.rpcPort = rpcPort
        self.httpPort = httpPort
    }
}

/// A request to begin or end the drain of a node.
package struct DrainRequest: RequestDocument {
    package static let example = #"{"drained":true}"#

    package let drained: Bool

    package init(drained: Bool) { self.drained = drained }
}

/// A request to spread the replicas and the leaders evenly.
package struct BalanceRequest: RequestDocument {
    package static let example = #"{"leaders_only":true}"#

    package let leadersOnly: Bool?

    package init(leadersOnly: Bool?) { self.leadersOnly = leadersOnly }
}

/// The progress of balancing.
package struct BalanceProgress: Document {
    /// `done`, or `moving` if the request has to be repeated.
    package let status: String
    package let topicsMoving, topicsMissingReplicas: Int?
}
