import WiberBase
import WiberBroker
import WiberConsumer
import WiberJetStream
import WiberShardContext

/// Decides whether a topic accepts a new or changed consumer, for real requests and for plans.
struct ConsumerAdmission {
    /// The size up to which settings may grow although a limit is reached, in bytes.
    private static let ordinarySettingsBytes = 2 << 10

    let topic: TopicConfiguration
    let meter: WorkMeter
    /// Whether the topic's consumers may take more memory on its leader.
    let hasMemory: Bool
    /// Returns whether the account's storage for the topic is full.
    let isStorageFull: () -> Bool
    /// Returns the filters of each of the topic's consumers, except the one with this name.
    let otherFilters: (ByteString) -> [[ByteString]]

    /// Reads a request, whose `existing` consumer may give it some settings.
    func parse(
        _ request: APIRequest,
        ackPendingMax: Int?,
        existing: (ByteString) -> ConsumerConfiguration?
    ) throws(APIError) -> ConsumerCreateRequest {
        let wanted = try ConsumerCreateRequest(
            payload: request.payload,
            endpoint: request.endpoint,
            stream: request.stream,
            consumer: request.consumer,
            filter: request.filter,
            topic: topic,
            ackPendingMax: ackPendingMax,
            existing: existing
        )
        // Validation has compared the filters with each other.
        meter.charge(steps: wanted.configuration.filters.reduce(0) { $0 + $1.utf8.count })
        return wanted
    }

    /// Checks a consumer that joins `count` others; `accountAdmits` gets their new number.
    func check(
        new: ConsumerConfiguration,
        action: ConsumerCreateRequest.Action,
        besides count: Int,
        isStandby: Bool,
        accountAdmits: (Int) -> Bool
    ) throws(APIError) {
        guard action != .update else { throw .consumerDoesNotExist }
        guard !topic.stream.isDelayQueue else {
            throw APIError(400, 10_003, "a delay queue has no consumers: consume from its topic")
        }
        guard !isStandby || new.isVolatile else { throw APIError(400, 10_003, topic.inertText) }
        try QueueRules(topic).check(new, replacing: nil)
        let most = topic.stream.consumersMax
        guard most == 0 || count < most, accountAdmits(count + 1) else { throw .consumerLimit }
        try checkWorkQueue(new)
        guard hasMemory else { throw .consumerMemoryFull }
        // Without a first consumer, a full work queue could not be emptied.
        if count > 0, isStorageFull() { throw .storageFull }
    }

    /// Returns the settings that a request gives an existing consumer; `nil` if none changes.
    func update(
        of old: ConsumerConfiguration,
        by wanted: ConsumerCreateRequest
    ) throws(APIError) -> ConsumerConfiguration? {
        var new = wanted.configuration
        new.pauseUntil = old.pauseUntil  // Only the pause endpoint changes it.
        guard new != old else { return nil }
        guard wanted.action != .create else { throw .consumerExists }
        return new
    }

    /// Checks the new settings of a consumer, in which `waitingCount` messages wait for their turns.
    func check(
        _ new: ConsumerConfiguration,
        replacing old: ConsumerConfiguration,
        waitingCount: UInt64,
        isPushBound: () -> Bool
    ) throws(APIError) {
        try QueueRules(topic).check(new, replacing: old)
        var base = old
        // JetStream fixes `max_waiting`, but a queue's consumer cannot be created again.
        if topic.isJobQueue { base.pull.waitingMax = new.pull.waitingMax }
        if let refusal = base.refusal(ofUpdateTo: new) { throw refusal }
        if old.push.subject != new.push.subject, isPushBound() { throw .consumerNameInUse }
        if new.filters != old.filters { try checkWorkQueue(new) }
        try checkGrowth(from: old, to: new)
        guard new.filters != old.filters else { return }
        if let refusal = old.refusal(ofFiltersIn: new, waitingCount: waitingCount) { throw refusal }
    }

    /// Applies the limits for a new consumer to settings that grow beyond an ordinary size.
    func checkGrowth(
        from old: ConsumerConfiguration,
        to new: ConsumerConfiguration
    ) throws(APIError) {
        guard new.storedBytes > max(old.storedBytes, Self.ordinarySettingsBytes) else { return }
        guard hasMemory else { throw .consumerMemoryFull }
        if isStorageFull() { throw .storageFull }
    }

    func checkWorkQueue(_ consumer: ConsumerConfiguration) throws(APIError) {
        guard topic.stream.retentionPolicy == .workQueue else { return }
        var work = 0
        defer { meter.charge(bytes: work) }
        try WorkQueueRules.check(consumer, besides: otherFilters(consumer.name), work: &work)
    }
}
