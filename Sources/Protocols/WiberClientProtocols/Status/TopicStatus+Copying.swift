import WiberBase
import WiberJSON
import WiberPeerProtocol

extension TopicStatus {
    /// Writes the origins, if the topic has any.
    func writeCopying(into json: inout JSONWriter) {
        func write(_ rule: TopicConfiguration.Transform, into json: inout JSONWriter) {
            json.field("source", rule.source)
            json.field("destination", rule.destination)
        }
        let copying = configuration.stream.copying
        guard copying.hasOrigins else { return }
        let entries = OriginStatus.list(copying.origins, origins)
        json.field("copying_stopped", entries.contains { $0.status.problem != nil })
        json.array("origins", entries) { json, entry in
            let (origin, status) = entry
            json.object { json in
                json.field("kind", configuration.isMirror ? "mirror" : "source")
                json.field("name", origin.name)
                if !origin.remote.isEmpty { json.field("remote", origin.remote) }
                if !origin.importPrefix.isEmpty { json.field("api", origin.importPrefix) }
                if !origin.deliverPrefix.isEmpty { json.field("deliver", origin.deliverPrefix) }
                if origin.isPassive {
                    json.field("consume", false)
                } else if origin.mode == .consuming {
                    json.field("consume", true)
                }
                if origin.startSequence > 0 { json.field("start_sequence", origin.startSequence) }
                if origin.startTime > .zero { json.field("start_time", origin.startTime.rfc3339) }
                if let consumer = origin.consumer { json.field("consumer", consumer.name) }
                json.array("rules", origin.rules) { json, rule in
                    json.object { write(rule, into: &$0) }
                }
                json.field("sequence", status.sequence.rawValue)
                json.field("lag", status.lag)
                json.field(
                    "last_contact",
                    status.lastContact > .zero ? status.lastContact.rfc3339 : nil
                )
                json.field("error", status.problem?.text)
            }
        }
    }
}
