package import WiberAuth
package import WiberBase
import WiberBroker
package import WiberConsumer
package import WiberJSON
package import WiberJetStream
import WiberMeta

/// One account as the earlier steps of a plan would leave it
/// (docs/design/metadata.md#checking-a-plan).
package struct PlannedState: Sendable {
    /// A consumer that exists, or that an earlier step creates.
    package struct Consumer: Sendable {
        package var settings: ConsumerConfiguration
        private(set) var isPushBound = false
        /// The number of messages that wait for their turns.
        private(set) var waitingCount: UInt64 = 0
        /// Whether the consumers of its topic may take more memory.
        private(set) var hasMemory = true

        init(_ settings: ConsumerConfiguration) { self.settings = settings }

        /// Reads an entry of a leader's list for an edit, in which version 0.4 reports no limits.
        package init?(listed info: JSONObject) {
            guard let config = info["config"],
                let settings = try? ConsumerCreateRequest.reportedSettings(config)
            else { return nil }
            self.settings = settings
            isPushBound = info.flag("push_bound") == true
            waitingCount = info.number(PlannedState.waitingField) ?? 0
            hasMemory = info.flag(PlannedState.memoryField) ?? true
        }
    }

    /// The schedules of a queue, and what its leader has said about the space for further ones.
    package struct Schedules: Sendable {
        package var settings: [String: ScheduleRequest] = [:]
        /// The greatest length for which the queue is known to have space.
        fileprivate var fittingLength = 0
        /// The least length for which it is known to have none.
        fileprivate var refusedLength = Int.max

        package init() {}

        func hasSpace(for new: ScheduleRequest) -> Bool {
            ScheduleRules.length(of: new) < refusedLength
        }
    }

    /// The fields in which a leader reports what only it knows.
    static let waitingField = "wiber_waiting_for_turns"
    static let memoryField = "wiber_has_memory"
    static let fullField = "wiber_full"

    let account: AccountName
    /// The permissions of the user who would make the changes.
    package var permissions = Permissions()
    private(set) var meta: MetaState
    private var index: LogIndex
    /// The consumers by topic and name, of the topics that are new or whose leaders have listed them.
    package var consumers: [ByteString: [ByteString: Consumer]] = [:]
    /// The schedules of the queues that are new, or whose leaders have listed them.
    package var schedules: [ByteString: Schedules] = [:]
    /// The topics that are new or have a new quota, so that no leader can say whether they are full.
    private var resized: Set<ByteString> = []

    init(_ account: AccountName, _ meta: MetaState, at index: LogIndex) {
        self.account = account
        self.meta = meta
        self.index = index
    }

    /// Whether a topic exists, but has no entry in ``consumers`` yet.
    package func lacksConsumers(of topic: ByteString) -> Bool {
        consumers[topic] == nil && record(of: topic) != nil
    }

    /// Whether a topic is an active queue, but has no entry in ``schedules`` yet.
    package func lacksSchedules(of topic: ByteString) -> Bool {
        schedules[topic] == nil && record(of: topic)?.configuration.isJobQueue == true
    }

    /// Returns the query that asks a queue's leader about the space for a schedule, if that is open.
    package func spaceQuery(for new: ScheduleRequest, in queue: ByteString) -> ScheduleQuery? {
        let length = ScheduleRules.length(of: new)
        guard let known = schedules[queue], !resized.contains(queue),
            length > known.fittingLength, length < known.refusedLength
        else { return nil }
        var query: ScheduleQuery = .brief
        query.after = known.settings.keys.max() ?? ""
        query.plannedLength = UInt64(length)
        return query
    }

    /// Notes the response to such a query.
    package mutating func note(
        _ response: JSONObject,
        to query: ScheduleQuery,
        in queue: ByteString
    ) {
        if response.flag(Self.fullField) == true {
            schedules[queue]?.refusedLength = Int(clamping: query.plannedLength)
        } else {
            schedules[queue]?.fittingLength = Int(clamping: query.plannedLength)
        }
    }

    func record(of topic: ByteString) -> TopicRecord? {
        meta.record(named: TopicName(topic, in: account))
    }

    mutating func apply(_ command: MetaCommand) {
        index = index.next
        _ = meta.apply(command, at: index)
        if case .createTopic(let topic, _) = command {
            consumers[topic.name] = [:]
            schedules[topic.name] = Schedules()
            resized.insert(topic.name)
        } else if case .updateTopic(_, let old, let new) = command, old.quota != new.quota {
            schedules[new.name]?.refusedLength = .max
            resized.insert(new.name)
        }
    }
}
