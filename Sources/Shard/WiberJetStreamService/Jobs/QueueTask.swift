import WiberBase
import WiberBroker
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// The components that the requests about job queues use.
///
/// It is a class, so that a request retains one object instead of all the components.
final class QueueServices {
    let lower: JetStreamDependencies
    let scans: SubjectScans
    let throttle: CommandThrottle
    let tasks: QueueTasks

    init(_ lower: JetStreamDependencies, _ scans: SubjectScans, _ throttle: CommandThrottle) {
        self.lower = lower
        self.scans = scans
        self.throttle = throttle
        tasks = QueueTasks(lower.shard)
    }
}

/// One request in progress on the leader of a job queue.
///
/// Its steps run only while this node leads the topic in the same term. An operation that fails ends
/// the task instead of calling its completion.
final class QueueTask {
    typealias Step = QueueTasks.Step

    /// The time for a request, which is below the timeout of most clients.
    private static let timeout = Instant.Span.seconds(4)
    /// The time for which a purge or an erasure may make no progress.
    private static let purgeTimeout = Instant.Span.seconds(30)

    let services: QueueServices
    let shard: ShardContext
    let groups: GroupTable
    let number: UInt64
    let slot: GroupSlot
    let account: AccountName
    /// The name of the queue.
    let name: ByteString
    /// The only key that the task may see; empty for all keys.
    let key: ByteString
    let reader: JobReader
    /// `nil` unless the request asks for the tasks in the payloads.
    var frameworks: FrameworkTaskReader?
    /// The error for a timeout or for a change of leader.
    var interruption = APIError.unavailable
    /// Whether the task may cancel the jobs that it reads.
    var cancels = false
    /// Whether the response states only committed facts, which need no further confirmation.
    var isSettled: Bool = false
    private(set) var deadline: Instant
    /// The time until which the request waits for its job's end; `nil` for other requests.
    private(set) var waitEnd: Instant?

    private let consumers: TopicConsumers
    /// `nil` once the task has ended.
    private var onFailure: ((APIError) -> Void)?

    init(
        _ request: APIRequest,
        key: ByteString,
        _ slot: GroupSlot,
        _ services: QueueServices,
        onFailure: @escaping (APIError) -> Void
    ) throws(APIError) {
        let (found, isRestoring): (JobReader?, Bool) = services.lower.replicas.groups
            .withSettings(slot) {
                ($0.name == request.stream ? JobReader($0) : nil, $0.isRestoring)
            }
        guard let reader = found else { throw .notQueue(request.stream) }
        guard !isRestoring, let consumers = services.lower.consumers[slot] else {
            throw .streamOffline
        }
        guard key.isEmpty || reader.queue.keyToken > 0 else { throw .noKeys(in: request.stream) }
        guard request.filter.isEmpty, key.isEmpty || JobIdentity.isValid(key: key.utf8) else {
            throw .invalidJobKey
        }
        self.services = services
        self.slot = slot
        self.key = key
        self.reader = reader
        self.consumers = consumers
        self.onFailure = onFailure
        shard = services.lower.shard
        groups = services.lower.replicas.groups
        number = shard.token()
        account = request.account
        name = request.stream
        deadline = shard.now + Self.timeout
    }

    var broker: Broker { services.lower.broker }
    var isActive: Bool { onFailure != nil && services.lower.consumers[slot] === consumers }

    /// The queue's consumer, if it runs.
    var workers: ConsumerRunner? { consumers[JobQueue.consumerName] }

    /// The consumer's progress, which must not be kept while the consumer changes.
    var progress: ConsumerProgress? {
        guard consumers.isStandby else { return workers?.progress }
        return broker.consumerLog.consumers(slot)?[JobQueue.consumerName]?.progress
    }

    /// The end of the queue's pause; `nil` if it is not paused.
    var pauseEnd: Timestamp? {
        workers?.definition.configuration.pauseUntil.flatMap {
            $0 > shard.clock.estimate ? $0 : nil
        }
    }

    /// Why the jobs cannot be changed, or `nil` if they can.
    var refusalOfChanges: APIError? {
        let topic = groups[slot].configuration
        if topic.isInert { return .badJobRequest(topic.inertText) }
        return topic.keepFrom == nil ? nil : .badJobRequest("Queue \(name) has a retention hold.")
    }

    /// Why the queue knows no workflows, or `nil` if it does.
    var refusalOfWorkflows: APIError? {
        groups.withSettings(slot) { $0.isInert ? .badJobRequest($0.inertText) : nil }
    }

    // MARK: Steps

    func then(_ step: @escaping Step) { services.tasks.schedule(self, step) }

    /// Runs a step after a condition has held, which it may no longer do by then.
    func wait(until condition: @escaping () -> Bool, then step: @escaping Step) {
        services.tasks.schedule(self, when: condition, step)
    }

    /// Runs a step after a short pause.
    func later(_ step: @escaping Step) {
        let time = shard.now + .milliseconds(20)
        wait(until: { [shard] in shard.now >= time }, then: step)
    }

    /// Runs a step once the consumer's present state is committed.
    func commit(then step: @escaping Step) {
        guard let workers else { return then(step) }
        consumers.whenCommitted([workers]) { [self] isCommitted in
            then { [self] in isCommitted ? step() : abandon() }
        }
    }

    /// Runs a step with the ends that a cancel would give the jobs at some sorted sequences.
    func readCancels(of sequences: [Sequence], then next: @escaping (Cancellations) -> Void) {
        consumers.readCancels(of: sequences, reader) { [self] in
            isActive
        } completion: { [self] found in
            then { next(found) }
        }
    }

    /// Makes the task one that may wait for its job's end, before it is admitted.
    func allowWait(of span: Instant.Span) {
        waitEnd = shard.now + span
        deadline = shard.now + span + Self.timeout
    }

    /// Whether the task has a wait that has not ended.
    var isWaiting: Bool { waitEnd.map { $0 > shard.now } ?? false }

    /// Frees the task's place until a cheap condition holds or the wait ends, and then runs a step.
    func park(until condition: @escaping () -> Bool, then step: @escaping Step) {
        services.tasks.park(self, until: condition, step)
    }

    /// Gives a purge more time, because it has made progress.
    func extendDeadline() { deadline = shard.now + Self.purgeTimeout }

    // MARK: Ending

    /// Ends the task, and calls `respond`, once all that it has seen is known to have been true.
    ///
    /// A leader that a majority confirms now has led the topic during all earlier steps.
    /// The task may have skipped a job whose move or removal was not committed, so it waits for those.
    func confirm(_ respond: @escaping Step) {
        let finish: Step = { [self] in
            end()
            respond()
        }
        guard !isSettled else { return finish() }
        let next = groups.withTopic(slot) { $0.admittedNextSequence }
        let last = groups[slot].lastEntry.index
        commit { [self] in
            let tasks: QueueTasks = services.tasks
            guard !hasApplied(last, next) else {
                return tasks.confirmLeadership(for: self, then: finish)
            }
            wait { [self] in
                hasApplied(last, next)
            } then: { [self] in
                tasks.confirmLeadership(for: self, then: finish)
            }
        }
    }

    /// Ends the task with an error that depends on what the task has seen.
    func confirm(failingWith error: APIError) {
        guard let report = onFailure else { return }
        confirm { report(error) }
    }

    private func hasApplied(_ index: LogIndex, _ next: Sequence) -> Bool {
        groups[slot].applied >= index && groups.withTopic(slot) { $0.appliedNextSequence >= next }
    }

    /// Ends the task, whose caller sends the response.
    func end() {
        onFailure = nil
        services.tasks.remove(self)
    }

    /// Ends the task with an error, unless it has ended.
    func fail(_ error: APIError) {
        guard let report = onFailure else { return }
        end()
        // These errors would tell the client that nothing has changed.
        let isTransient = error == .unavailable || error == .tooManyRequests
        report(isTransient && interruption != .unavailable ? interruption : error)
    }

    func abandon() { fail(interruption) }
}
