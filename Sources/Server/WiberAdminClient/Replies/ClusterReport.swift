/// The document at `/api/cluster`.
package struct ClusterReport: JSONReply {
    /// One node, as the answering node sees it.
    package struct Node: JSONReply {
        package let id, host: String
        package let port, httpPort: Int
        package let advertise, httpAdvertise: String?
        /// `alive`, `suspect` or `dead`.
        package let state: String
        /// When the node entered its state (RFC 3339).
        package let since: String?
        package let drained, leaving: Bool
        /// Its role in the meta group: `voter`, `learner`, `none` or `unknown`.
        package let meta: String
        package let tags: [String]
        package let replicas, leaders: Int
        /// `ok`, `warn`, `outlier` or `unsynchronized`.
        package let clock: String?
        package let rttMs, clockOffsetMs: Double?
        /// Its certificate that expires first; `nil` if it uses no TLS.
        package let certificate: Certificate?

        package let version: String?
        package let featureLevelMin, featureLevelMax, wireVersionMin, wireVersionMax: Int?

        package var isUp: Bool { state == "alive" }
    }

    /// The expiry of a certificate, and the ports that use it.
    package struct Certificate: JSONReply {
        package let notAfter, state, kind: String
        package let ports: [String]
    }

    package let cluster, clusterId, node: String
    package let metaLeader: String?
    /// The account to which the user is confined; `nil` if the user oversees the cluster.
    package let account: String?
    package let featureLevel: Int
    /// Why the next feature level is not enabled yet.
    package let featureLevelWaitsFor: String?
    package let nodes: [Node]

    /// Whether the answering node belongs to a cluster.
    package var isFormed: Bool { clusterId.contains { $0 != "0" && $0 != "-" } }
}
