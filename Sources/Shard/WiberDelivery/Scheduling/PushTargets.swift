import WiberBase
import WiberConsumer
import WiberShardContext

/// Wakes push consumers when their deliver subject gains or loses a subscriber.
final class PushTargets: Routine {
    private let shard: ShardContext
    private let scheduler: Scheduler

    /// The time that each consumer adds to the pause between two checks of all consumers.
    private static let pausePerConsumer: UInt64 = 50_000

    private var consumers: [[UInt8]: [ConsumerRunner]] = [:]
    private var nextFullCheck = Instant.zero

    init(_ shard: ShardContext, _ scheduler: Scheduler) {
        self.shard = shard
        self.scheduler = scheduler
    }

    var isEmpty: Bool { consumers.isEmpty }

    func add(_ consumer: ConsumerRunner, subject: ByteString) {
        if !subject.isEmpty { consumers[Array(subject.utf8), default: []].append(consumer) }
    }

    func remove(_ consumer: ConsumerRunner, subject: ByteString) {
        let key = Array(subject.utf8)
        guard let position = consumers[key]?.lastIndex(where: { $0 === consumer }) else { return }
        shard.work.charge(bytes: 16 * ((consumers[key]?.count ?? 0) - position))
        consumers[key]?.remove(at: position)
        if consumers[key]?.isEmpty == true { consumers[key] = nil }
    }

    /// Wakes the consumers of these subjects, or soon all of them if `subjects` is `nil`.
    func interestChanged(in subjects: [[UInt8]]?) {
        guard let subjects else { return scheduler.wake(self, by: max(nextFullCheck, shard.now)) }
        var seen: Set<[UInt8]> = []
        for subject in subjects {
            guard let found = consumers[subject], seen.insert(subject).inserted else { continue }
            for consumer in found { scheduler.wake(consumer) }
        }
    }

    override func run() {
        let all = consumers.values.joined().sorted { $0.number < $1.number }
        for consumer in all { scheduler.wake(consumer) }
        scheduler.charge(steps: 4 * all.count)
        let pause = Instant.Span(nanoseconds: Self.pausePerConsumer * UInt64(all.count))
        nextFullCheck = shard.now + pause
    }

    /// Checks that exactly the running push consumers are listed, each under its deliver subject.
    func checkConsistency(with running: [ConsumerRunner]) {
        var found: [[UInt8]: Set<UInt64>] = [:]
        var count = 0
        for consumer in running {
            let subject = consumer.definition.configuration.push.subject
            guard !subject.isEmpty else { continue }
            found[Array(subject.utf8), default: []].insert(consumer.number)
            count += 1
        }
        let kept = consumers.mapValues { Set($0.map(\.number)) }
        checkCount("push consumers by subject", kept: kept, found: found)
        checkCount("push consumers", kept: consumers.values.joined().count, found: count)
    }
}
