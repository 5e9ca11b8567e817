import WiberShardContext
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
            if let rule = JetStreamSettings.rule(brokenByDomain: domain) {
                reader.error(fields["domain"], "Invalid jetstream.domain: \(rule).")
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
    /// The rule that keeps a name from being the domain in `$JS.<domain>.API`, or `nil` if none does.
    package static func rule(brokenByDomain name: String) -> String? {
        let isToken = name.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber) || "_-".contains($0)
        }
        guard isToken, (1...255).contains(name.count) else {
            return "use 1 to 255 letters, digits, `_` or `-`"
        }
        guard ["API", "ACK", "FC", "EVENT"].contains(name) else { return nil }
        return "the subjects below $JS.\(name) are reserved, so choose another name"
    }
}
