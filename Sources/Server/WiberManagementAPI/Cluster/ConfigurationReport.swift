/// The state of one node's configuration, which names settings and never has their values.
package struct ConfigurationStatus: Document {
    package var node: String
    /// The reason why the last reload was not applied in full.
    package var refusal: String?
    /// The changed settings that take effect at the next start.
    package var needsRestart: [String] = []
    /// Whether the files have changed since the node last read them.
    package var isEdited = false

    package init(node: String) { self.node = node }
}

/// The configuration of all nodes, as one of them sees it.
package struct ConfigurationReport: Document {
    /// A node whose running settings are not those of most nodes.
    package struct Difference: Document {
        package var node: String
        package var sections: [String] = []
        /// The nodes from which it differs.
        package var others: [String] = []

        package init(node: String) { self.node = node }
    }

    /// The nodes that have answered.
    package var nodes: [ConfigurationStatus] = []
    package var differences: [Difference] = []
    package var notCompared: [NodeOutcome] = []

    package init() {}
}

/// The outcome of a request to one node.
package struct NodeOutcome: Document {
    package let node: String
    /// Whole sentences; `nil` after a success.
    package let problem: String?

    package init(node: String, problem: String?) {
        self.node = node
        self.problem = problem
    }
}

/// The outcome of a reload of all nodes.
package struct ReloadReport: Document {
    /// Whether every node now runs the settings of its file, and all nodes agree.
    package let complete: Bool
    package let reloads: [NodeOutcome]
    /// The state after the reloads.
    package let configuration: ConfigurationReport

    package init(reloads: [NodeOutcome], configuration: ConfigurationReport) {
        self.reloads = reloads
        self.configuration = configuration
        complete =
            reloads.allSatisfy { $0.problem == nil } && configuration.differences.isEmpty
            && configuration.notCompared.isEmpty
            && configuration.nodes.allSatisfy { $0.needsRestart.isEmpty }
    }
}

/// A node's reply to another node that compares their settings
/// (docs/design/membership.md#comparing-settings).
package struct ConfigurationPart: Document {
    /// Two points of Curve25519, in Base64.
    package struct Proof: Document {
        package let section, own, echoed: String

        package init(section: String, own: String, echoed: String) {
            self.section = section
            self.own = own
            self.echoed = echoed
        }
    }

    package let version: String
    package let status: ConfigurationStatus
    package let proofs: [Proof]

    package init(version: String, status: ConfigurationStatus, proofs: [Proof]) {
        self.version = version
        self.status = status
        self.proofs = proofs
    }
}
