public import WiberBase
import WiberSettings

/// The rules of a topic's creation, for settings that no interface of this cluster has read.
extension StreamConfiguration {
    /// Returns why no cluster could have a topic with the settings of a backup or a primary, or `nil`.
    public static func refusal(ofImported topic: TopicConfiguration) -> String? {
        let invalid = TopicSetting.all.first { !isValid(topic[$0], for: $0.kind) }
        if let fault = invalid.map({ "`\($0.path)` has an invalid value" })
            ?? internalFault(in: topic)
        {
            return "Invalid settings for topic \(topic.name): \(fault)."
        }
        return ReservedSubjects.refusal(ofAny: topic.subjects) ?? topic.retentionRefusal
            ?? conflict(in: withoutLaterChanges(topic))
    }

    /// Whether any interface accepts a value, which then also holds for a new row of the table.
    private static func isValid(_ value: TopicValue, for kind: TopicSetting.Kind) -> Bool {
        switch kind {
        case .count, .size: value.number != 0
        case .duration: value.number ?? 0 <= Int64.max
        case .subjects: value.list.allSatisfy { SubjectPattern($0).isValid }
        case .tagKey: value.text.map { NodeTag.isValidKey($0.text) } ?? true
        case .flag, .choice, .text, .rule, .tags, .map: true  // `conflict(in:)` has their rules.
        }
    }

    /// Checks the settings that only a node gives to a topic.
    private static func internalFault(in topic: TopicConfiguration) -> String? {
        if topic.primary != nil {
            return "its name belongs to `wiber standby`"
        }
        guard topic.defaultSubject == topic.ownSubject ?? topic.name,
            topic.stream.inheritedSubjects.count <= subjectsMax
        else { return "its former name is invalid, or it has too many former subjects" }
        guard topic.stream.isDelayQueue else { return nil }
        let isPlain =
            topic.subjects.isEmpty && topic.stream.copying == .init() && !topic.stream.hasDelayQueue
        return isPlain ? nil : "a delay queue cannot have subjects, origins or transforms"
    }

    /// Resets the settings that can come to contradict others after a topic's creation.
    ///
    /// Sealing and a new number of replicas make such topics, which work and must stay restorable.
    /// Backups of commit c7260db3 may also have topics whose edits were not checked.
    private static func withoutLaterChanges(_ given: TopicConfiguration) -> TopicConfiguration {
        var topic = given
        topic.description = ""
        topic.subjects = []
        topic.allowsRollup = true
        topic.allowsTimeToLive = !topic.stream.isCounter
        topic.stream.retentionPolicy = .limits
        topic.stream.deniesPurge = false
        topic.stream.discardsNewPerSubject = false
        topic.stream.isAsynchronous = false
        return topic
    }
}
