public import WiberBase
import WiberSubject

/// New values for some settings of a topic.
public struct TopicChanges: Equatable, Sendable {
    /// The topics to copy from; `nil` keeps the current ones.
    public var sources: [TopicConfiguration.Origin]?
    /// The valid texts of those settings of a job queue that get new values.
    public var queue: [JobQueue.Setting: String] = [:]
    private var values: [String: TopicValue] = [:]

    /// Creates an empty set of changes.
    public init() {}

    /// Creates the changes that give `old` the settings of `new`, apart from the origins.
    public init(from old: TopicConfiguration, to new: TopicConfiguration) {
        for setting in TopicSetting.all where old[setting] != new[setting] {
            values[setting.path] = new[setting]
        }
    }

    /// The new value of the setting with this path; `nil` if the setting keeps its value.
    public subscript(path: String) -> TopicValue? {
        get { values[path] }
        set {
            precondition(TopicSetting.named[path] != nil, "\(path) is a setting")
            values[path] = newValue
        }
    }

    /// The settings with their new values, in the order of the table.
    public var entries: [(setting: TopicSetting, value: TopicValue)] {
        TopicSetting.all.compactMap { setting in values[setting.path].map { (setting, $0) } }
    }

    /// Returns `configuration` with the new values, and with the flags that these need.
    public func applied(to configuration: TopicConfiguration) -> TopicConfiguration {
        var (new, complete) = (configuration, self)
        for (setting, value) in entries where value != setting.standard {
            for path in setting.needs where values[path] == nil { complete[path] = .flag(true) }
        }
        for (setting, value) in complete.entries { new[setting] = value }
        if let sources {
            new.stream.copying.sources = sources
            new.stream.copying.inheritModes(of: configuration.stream.copying)
        }
        for (setting, text) in queue { _ = new.stream.queue?.set(setting, to: text) }
        new.inheritSubjects(of: configuration)
        return new
    }

    /// Returns a phrase for the deletion that a user must confirm, if the changes lead to one.
    ///
    /// A limit on a plain topic needs no confirmation, because it names the messages to delete. The
    /// oldest messages of a bucket are current values, or chunks of current objects. An empty topic
    /// is no exception, because a node's count of messages can be stale.
    public func deletionToConfirm(in topic: TopicConfiguration) -> String? {
        guard let bucket = TopicKind.bucket(of: topic.name) else {
            guard topic.stream.retentionPolicy == .limits,
                applied(to: topic).stream.retentionPolicy == .interest
            else { return nil }
            return "permanently delete all messages of topic \(topic.name) that no consumer needs"
        }
        for (setting, value) in entries where setting.shrinks(from: topic[setting], to: value) {
            let expires = ["default_ttl", "delete_after_idle"].contains(setting.path)
            guard expires || setting.group == .retention else { continue }
            return "let \(setting.path) permanently delete data of bucket \(bucket.name), now or"
                + " later (a quota refuses writes instead)"
        }
        return nil
    }

    /// Returns the reason why an existing topic does not accept the changes, if it does not.
    public func refusal(for topic: TopicConfiguration) -> String? {
        if !queue.isEmpty, !topic.isJobQueue {
            return "Topic \(topic.name) is not a job queue."
        }
        return entries.lazy.compactMap { setting, value in
            // A restore may turn a work queue into a topic that keeps its messages.
            let isExempt = topic.isRestoring && setting.group == .retention
            return isExempt ? nil : setting.refusal(from: topic[setting], to: value)
        }.first
    }
}
