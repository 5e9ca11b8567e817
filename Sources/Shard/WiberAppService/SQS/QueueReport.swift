import WiberAppProtocol
import WiberBase
import WiberCluster
import WiberJSON
import WiberJetStream
import WiberMeta
import WiberReplica
import WiberSQS
import WiberShardContext

/// The facts from which the attributes of a queue follow.
struct QueueReport {
    private static let second: UInt64 = 1_000_000_000

    private let arn: String
    private let site: Site
    private let created: UInt64
    private let isVolumeEncrypted: Bool
    private let topic: TopicConfiguration
    /// JetStream's `config` of the queue's consumer, if it was read.
    var consumer: JSONObject?
    /// The counts, if they were read.
    var info: QueueInfo?

    init(_ name: QueueName, _ queue: Group, _ call: SQSCall) {
        site = call.site
        arn = site.arn(of: name)
        isVolumeEncrypted = call.exchange.context.settings.isVolumeEncrypted
        topic = queue.configuration
        let time = call.exchange.context.meta.state.topic(queue.id)?.created ?? .zero
        created = time.rawValue / Self.second
    }

    /// Whether an attribute needs ``consumer``.
    static func needsConsumer(_ attribute: QueueAttribute) -> Bool {
        attribute == .visibilityTimeout || attribute == .redrivePolicy
    }

    /// Returns the value of an attribute; `nil` if the queue does not have it.
    ///
    /// A setting that SQS cannot state appears as the nearest value that it can.
    func text(of attribute: QueueAttribute) -> String? {
        switch attribute {
        case .arn: arn
        case .isEncrypted:
            "\(isVolumeEncrypted && QueueNotes(topic.stream.metadata).wantsEncryption)"
        case .redrivePolicy: asSet(attribute, redrivePolicy?.text(at: site))
        case .redriveAllowPolicy:
            asSet(attribute, RedriveAllowPolicy(sources: deadSources).text(at: site))
        case .isFIFO: fifo.map { _ in "true" }
        case .deduplicatesContent: fifo.map { "\($0.deduplicatesContent)" }
        case .deduplicationScope: fifo.map { attribute.text(isPerGroup: $0.dedupScope == .key) }
        case .throughputLimit: fifo.map { attribute.text(isPerGroup: $0.throughputLimit == .key) }
        case _: number(of: attribute).map { "\($0)" }
        }
    }

    /// The policy that is in effect, which needs both a dead-letter queue and a limit on attempts.
    private var redrivePolicy: RedrivePolicy? {
        guard let target = topic.stream.queue?.deadQueue.flatMap(QueueName.init(topic:)),
            let count = consumer?.number("max_deliver"), count > 0
        else { return nil }
        return RedrivePolicy(target: target, receiveCount: count)
    }

    private var deadSources: [QueueName]? {
        topic.stream.queue?.deadSources?.compactMap(QueueName.init(topic:))
    }

    /// Returns the client's own text of a policy, unless the settings have changed since.
    private func asSet(_ policy: QueueAttribute, _ current: String?) -> String? {
        let given = QueueNotes(topic.stream.metadata).text(of: policy)
        return given.flatMap { policy.isSame(current, $0) ? $0 : nil } ?? current
    }

    /// The settings of a FIFO queue; `nil` for any other queue.
    private var fifo: JobQueue? { topic.stream.queue.flatMap { $0.isFIFO ? $0 : nil } }

    private func number(of attribute: QueueAttribute) -> UInt64? {
        let queue = topic.stream.queue ?? JobQueue()
        if Mutant.sqsDelayedCountedVisible.isOn, attribute == .visibleCount {
            return info.map { $0.jobs.waiting + $0.dueRetries + $0.jobs.delayed }
        }
        switch attribute {
        case .visibleCount: return info.map { $0.jobs.waiting &+ $0.dueRetries }
        case .invisibleCount:
            guard let info else { return nil }
            let waiting = info.jobs.retrying - min(info.dueRetries, info.jobs.retrying)
            // Without the moving jobs, an alarm on the queue's depth would end while they are here.
            return info.jobs.running &+ waiting &+ info.moving
        case .delayedCount: return info.map { $0.jobs.delayed &+ $0.jobs.blocked }
        case .created: return created
        case .modified: return QueueNotes(topic.stream.metadata).modified ?? created
        case .visibilityTimeout: return consumer.map { ($0.number("ack_wait") ?? 0) / Self.second }
        case .messageSizeMax: return UInt64(topic.sqsMessageSizeMax)
        case .retention:
            let longest = QueueAttribute.retentionRange.upperBound
            return queue.expireAfter == 0 ? longest : queue.expireAfter / Self.second
        case .delay: return queue.delay / Self.second
        case .pollWait: return queue.sqsWait
        case .arn, .isEncrypted, .isFIFO, .deduplicatesContent, .deduplicationScope,
            .throughputLimit, .redrivePolicy, .redriveAllowPolicy, .policy, .keyID, .keyReuse:
            return nil
        }
    }
}
