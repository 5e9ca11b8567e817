package import WiberAuth
package import WiberBase
package import WiberConsumer
import WiberMeta

/// One account as the earlier steps of a plan would leave it
/// (docs/design/metadata.md#checking-a-plan).
package struct PlannedState: Sendable {
    /// A consumer that exists, or that an earlier step creates.
    package struct Consumer: Sendable {
        package var settings: ConsumerConfiguration
        let isPushBound: Bool

        package init(_ settings: ConsumerConfiguration, isPushBound: Bool = false) {
            self.settings = settings
            self.isPushBound = isPushBound
        }
    }

    let account: AccountName
    /// The permissions of the user who would make the changes.
    package var permissions = Permissions()
    private(set) var meta: MetaState
    private var index: LogIndex
    /// The consumers by topic and name, of the topics that are new or whose leaders have listed them.
    package var consumers: [ByteString: [ByteString: Consumer]] = [:]

    init(_ account: AccountName, _ meta: MetaState, at index: LogIndex) {
        self.account = account
        self.meta = meta
        self.index = index
    }

    /// Whether a topic exists, but has no entry in ``consumers`` yet.
    package func lacksConsumers(of topic: ByteString) -> Bool {
        consumers[topic] == nil && record(of: topic) != nil
    }

    func record(of topic: ByteString) -> TopicRecord? {
        meta.record(named: TopicName(topic, in: account))
    }

    mutating func apply(_ command: MetaCommand) {
        index = index.next
        _ = meta.apply(command, at: index)
        if case .createTopic(let topic, _) = command { consumers[topic.name] = [:] }
    }
}
