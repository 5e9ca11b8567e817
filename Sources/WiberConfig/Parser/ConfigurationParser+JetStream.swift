import WiberShard
import Yams

/// The `jetstream` section.
extension ConfigurationParser {
    /// Reads the section; `nodes` is the highest number of replicas that a stream can have.
    mutating func parseJetStream(_ node: Node?, nodes: Int) -> JetStreamSettings {
        var settings = JetStreamSettings()
        let known = ["enabled", "domain", "default_replicas"]
        guard let node, let fields = reader.fields(node, "jetstream", known: known) else {
            return settings
        }
        if let isOn = reader.flag(fields["enabled"], "jetstream.enabled") {
            settings.isEnabled = isOn
        }
        if let domain = reader.text(fields["domain"], "jetstream.domain") {
            settings.domain = domain
            if let refusal = JetStreamSettings.refusal(ofDomain: domain) {
                reader.error(fields["domain"], refusal)
            }
        }
        let replicas = fields["default_replicas"]
        if let count = reader.integer(replicas, "jetstream.default_replicas", in: 1...nodes) {
            settings.defaultReplicas = count
        }
        return settings
    }
}

extension JetStreamSettings {
    /// The reason why a name cannot be the domain in `$JS.<domain>.API`, or `nil` if it can.
    static func refusal(ofDomain name: String) -> String? {
        let start = "Invalid JetStream domain '\(ConfigurationReader.shown(name))': "
        let isToken = name.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber) || "_-".contains($0)
        }
        guard isToken, (1...255).contains(name.count) else {
            return start + "use 1 to 255 letters, digits, `_` or `-`."
        }
        guard ["API", "ACK", "FC", "EVENT"].contains(name) else { return nil }
        return start + "the subjects below $JS.\(name) are reserved. Choose another name."
    }
}
