package import WiberBase
import WiberConfig

/// The document at `/api/cluster`.
package struct ClusterReport: Document {
    /// Whether a node answers heartbeats.
    package enum NodeState: String, NamedCases { case alive, suspect, dead }

    /// A budget that a node has used up.
    package struct ExhaustedBudget: Document {
        package let name, effect, remedy: String
    }

    /// One node, as the answering node sees it.
    package struct Node: Document {
        package let id, host: String
        package let port, httpPort: Int
        package let advertise, httpAdvertise: String?
        @OneOf<NodeState> package var state: String
        /// When the node entered its state (RFC 3339).
        package let since: String?
        package let drained, leaving: Bool
        /// Its role in the meta group: `voter`, `learner`, `none` or `unknown`.
        package let meta: String
        package let tags: [String]
        package let replicas, leaders: Int
        @OneOf<TimeReport.State> package var clock: String
        @Nullable package var clockOffsetMs: Double?
        package let rttMs: Double?
        package let exhaustedBudgets: [ExhaustedBudget]?
        /// Its certificate that expires first; `nil` if it uses no TLS.
        package let certificate: Certificate?

        package let version: String?
        package let featureLevelMin, featureLevelMax, wireVersionMin, wireVersionMax: Int?

        package var isUp: Bool { state == "alive" }
    }

    /// The expiry of a certificate, and the ports that use it.
    package struct Certificate: Document {
        /// How close the expiry is.
        package enum State: String, NamedCases { case ok, expiring, expired }

        /// The certificate's place in its chain.
        package enum Kind: String, NamedCases { case own, chain, authority }

        package let notAfter: String
        @OneOf<State> package var state: String
        @OneOf<Kind> package var kind: String
        package let ports: [String]
    }

    package let cluster, clusterId, node: String
    @Nullable package var metaLeader: String?
    /// Whether the answering node has an MQTT port, and whether it is a hub or a leaf.
    package let mqtt, leafnodes: Bool?
    /// The account to which the user is confined; `nil` if the user oversees the cluster.
    package let account: String?
    package let featureLevel: Int
    /// Why the next feature level is not enabled yet.
    package let featureLevelWaitsFor: String?
    package let nodes: [Node]

    /// A sentence that names the nodes whose `feature_level_max` holds the level, if there are any.
    ///
    /// A node reports only the levels that it accepts, so this covers the nodes of this release.
    package func levelHold(below highest: FeatureLevel = LevelRange.supported.max) -> String? {
        guard featureLevel < highest.rawValue else { return nil }
        let names = nodes.filter {
            $0.version == Version.current && $0.featureLevelMax == featureLevel
        }
        .map(\.id).joined(separator: ", ")
        guard !names.isEmpty else { return nil }
        return "`feature_level_max` holds level \(featureLevel) on \(names), so a downgrade is"
            + " possible. The level rises once no node has that setting."
    }

    /// Whether the answering node belongs to a cluster.
    package var isFormed: Bool { clusterId.contains { $0 != "0" && $0 != "-" } }
}
