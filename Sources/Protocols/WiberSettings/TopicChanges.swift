public import WiberBase
import WiberSubject

/// New values for some settings of a topic.
public struct TopicChanges: Equatable, Sendable {
    /// The topics to copy from; `nil` keeps the current ones.
    public var sources: [TopicConfiguration.Origin]?
    /// The valid texts of those settings of a job queue that get new values.
    public var queue: [JobQueue.Setting: String] = [:]
    /// Whether the changes are refused if they can delete data, because no user has confirmed that.
    public var keepsData = false
    private var values: [String: TopicValue] = [:]
    /// The values that the user has read, and on which the changes depend.
    private var expected: [String: TopicValue] = [:]
    private var expectedOfQueue: [JobQueue.Setting: String] = [:]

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
    public func deletionToConfirm(in topic: TopicConfiguration) -> String? {
        topic.deletion(byChangeTo: applied(to: topic))
    }

    /// Makes the changes depend on the values in `read`, which the topic must still have.
    public mutating func expect(_ read: TopicChanges) {
        (expected, expectedOfQueue) = (read.values, read.queue)
    }

    /// Returns the refusal for a topic that no longer has an expected value.
    public func conflict(in topic: TopicConfiguration) -> String? {
        var read = topic
        let named = TopicSetting.all.filter { expected[$0.path] != nil }
        for setting in named { read[setting] = expected[setting.path] ?? topic[setting] }
        let changed =
            named.first { read[$0] != topic[$0] }?.path
            ?? JobQueue.Setting.editable.first { setting in
                expectedOfQueue[setting].map { $0 != topic.stream.queue?.text(of: setting) } == true
            }?.rawValue
        return changed.map(Self.conflict(over:))
    }

    /// The refusal of any edit that would undo another one's change of the same setting.
    public static func conflict(over setting: String) -> String {
        "Another edit has changed \(setting) meanwhile. Read the settings, and edit them again."
    }

    /// Returns the reason why an existing topic does not accept the changes, if it does not.
    public func refusal(for topic: TopicConfiguration) -> String? {
        if !queue.isEmpty, !topic.isJobQueue {
            return "Topic \(topic.name) is not a job queue."
        }
        if keepsData, let action = deletionToConfirm(in: topic) {
            return "Another edit has changed the topic meanwhile, so this one would \(action)."
                + " Check the settings, and edit them again."
        }
        return entries.lazy.compactMap { setting, value in
            // A restore may turn a work queue into a topic that keeps its messages.
            let isExempt = topic.isRestoring && setting.group == .retention
            return isExempt ? nil : setting.refusal(from: topic[setting], to: value)
        }.first
    }
}
