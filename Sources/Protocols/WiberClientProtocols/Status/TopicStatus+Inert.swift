import WiberBase
import WiberJSON

extension TopicStatus {
    /// Writes why the topic does nothing, if it is inert or will be after its restore.
    func writeInertness(into json: inout JSONWriter) {
        guard let standby = configuration.standby else {
            if configuration.isParked { json.field("inert", "parked") }
            return
        }
        // The commands of release 0.2 leave a topic alone only if it has this field.
        json.field("standby_of", standby.remote)
        json.field("inert_reason", configuration.inertText)
        guard configuration.awaitsActivation else {
            return json.field("inert", configuration.isFrozen ? "closed" : "standby")
        }
        json.field("inert", configuration.saved == nil ? "parked" : "saved")
        json.array("on_activation", Self.activities(of: standby.settings)) { $0.string($1) }
    }

    /// Describes what a topic with these settings does by itself.
    private static func activities(of topic: TopicConfiguration) -> [String] {
        func list(_ names: [ByteString]) -> String { names.map(\.text).joined(separator: ", ") }
        let copying = topic.stream.copying
        let expires =
            topic.retention != TopicConfiguration.Retention() || topic.allowsTimeToLive
            || topic.timeToLiveDefault != nil
        let all: [(applies: Bool, text: String)] = [
            (!topic.subjects.isEmpty, "captures \(list(topic.subjects))"),
            (
                copying.republish != nil,
                "republishes to \(copying.republish?.transform.destination.text ?? "")"
            ),
            (copying.hasOrigins, "copies from \(list(copying.origins.map(\.name)))"),
            (topic.stream.allowsSchedules, "runs its schedules"),
            (expires && topic.keepFrom != 1, "deletes the messages beyond its limits"),
            (topic.stream.retentionPolicy != .limits, "deletes the messages that are consumed"),
            (topic.deleteAfterIdle != nil, "is deleted when it is idle"),
        ]
        return all.filter(\.applies).map(\.text)
    }
}
