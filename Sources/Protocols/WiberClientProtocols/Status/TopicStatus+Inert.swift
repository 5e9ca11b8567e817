import WiberBase
import WiberJSON
import WiberSettings

extension TopicStatus {
    /// Writes why the topic does nothing, if it is inert or will be after its restore.
    func writeInertness(into json: inout JSONWriter) {
        guard let settings = configuration.storedSettings else {
            if configuration.startsParked { json.field("inert", "parked") }
            return
        }
        if let remote = configuration.standbyRemote { json.field("standby_of", remote) }
        json.field("inert_reason", configuration.inertText)
        switch configuration.phase {
        case .active, .restoring: return
        case .following, .migrating: return json.field("inert", "standby")
        case .frozen: return json.field("inert", "closed")
        case .parked: json.field("inert", "parked")
        case .saved: json.field("inert", "saved")
        }
        guard !configuration.isSavedDelayQueue else { return }
        json.array("on_activation", Self.activities(of: settings)) { $0.string($1) }
        json.field("activation_deletes", Self.deletesMessages(settings))
        json.object("active_settings") {
            TopicSetting.report(settings, general: false, into: &$0)
        }
    }

    /// Whether a topic with these settings can delete messages that no consumer has acknowledged.
    private static func deletesMessages(_ topic: TopicConfiguration) -> Bool {
        !limits(of: topic).isEmpty || topic.stream.retentionPolicy == .interest
            || topic.deleteAfterIdle != nil
    }

    /// Names the limits that delete messages, such as `maximum age 7d`.
    private static func limits(of topic: TopicConfiguration) -> [ByteString] {
        guard topic.keepFrom != 1 else { return [] }
        var names: [ByteString] = []
        for setting in TopicSetting.all where setting.group == .retention {
            guard let number = topic[setting].number else { continue }
            let value = setting.spelled(.number(number)).text?.text ?? "\(number)"
            names.append(ByteString(setting.label.lowercased() + " " + value))
        }
        if topic.allowsTimeToLive || topic.timeToLiveDefault != nil { names.append("message TTLs") }
        return names
    }

    /// Describes what a topic with these settings does by itself.
    private static func activities(of topic: TopicConfiguration) -> [String] {
        func list(_ names: [ByteString]) -> String { names.map(\.text).joined(separator: ", ") }
        let copying = topic.stream.copying
        let limits = limits(of: topic)
        let deadQueue = topic.stream.queue?.deadQueue
        let all: [(applies: Bool, text: String)] = [
            (!topic.subjects.isEmpty, "captures \(list(topic.subjects))"),
            (
                copying.republish != nil,
                "republishes to \(copying.republish?.transform.destination.text ?? "")"
            ),
            (copying.hasOrigins, "copies from \(list(copying.origins.map(\.name)))"),
            (topic.stream.allowsSchedules, "runs its schedules"),
            (deadQueue != nil, "moves its dead jobs to queue \(deadQueue ?? "")"),
            (!limits.isEmpty, "deletes the messages beyond its limits (\(list(limits)))"),
            (topic.stream.retentionPolicy != .limits, "deletes the messages that are consumed"),
            (topic.deleteAfterIdle != nil, "is deleted when it is idle"),
        ]
        return all.filter(\.applies).map(\.text)
    }
}
