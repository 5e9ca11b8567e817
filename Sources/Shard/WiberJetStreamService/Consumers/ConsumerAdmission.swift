import WiberBase
import WiberConsumer
import WiberJetStream
import WiberShardContext

/// Decides whether a topic accepts a new or changed consumer, for real requests and for plans.
struct ConsumerAdmission {
    let topic: TopicConfiguration
    let meter: WorkMeter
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
        besides count: Int,
        isStandby: Bool,
        accountAdmits: (Int) -> Bool
    ) throws(APIError) {
        guard !topic.stream.isDelayQueue else {
            throw APIError(400, 10_003, "a delay queue has no consumers: consume from its topic")
        }
        guard !isStandby || new.isVolatile else { throw APIError(400, 10_003, topic.inertText) }
        try QueueRules(topic).check(new, replacing: nil)
        let most = topic.stream.consumersMax
        guard most == 0 || count < most, accountAdmits(count + 1) else { throw .consumerLimit }
        try checkWorkQueue(new)
    }

    /// Checks the new settings of an existing consumer.
    func check(
        _ new: ConsumerConfiguration,
        replacing old: ConsumerConfiguration,
        isPushBound: () -> Bool
    ) throws(APIError) {
        try QueueRules(topic).check(new, replacing: old)
        var base = old
        // JetStream fixes `max_waiting`, but a queue's consumer cannot be created again.
        if topic.isJobQueue { base.pull.waitingMax = new.pull.waitingMax }
        if let refusal = base.refusal(ofUpdateTo: new) { throw refusal }
        if old.push.subject != new.push.subject, isPushBound() { throw .consumerNameInUse }
        if new.filters != old.filters { try checkWorkQueue(new) }
    }

    func checkWorkQueue(_ consumer: ConsumerConfiguration) throws(APIError) {
        guard topic.stream.retentionPolicy == .workQueue else { return }
        var work = 0
        defer { meter.charge(bytes: work) }
        try WorkQueueRules.check(consumer, besides: otherFilters(consumer.name), work: &work)
    }
}
