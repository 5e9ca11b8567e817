import WiberBase
import WiberBroker
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Compares the acknowledgements of reused sequences with the timestamps of their messages.
///
/// A leader remembers only the timestamps of its own open deliveries. Any other acknowledgement
/// waits here until its message is read (docs/design/standby.md#reconciliation). Dropping one costs
/// a redelivery.
final class AckVerifier: Routine {
    /// An acknowledgement of a sequence that may have meant another message before `reuse`.
    struct Claim {
        let delivery: Delivery
        let reuse: Timestamp
        /// The size of the values that `settle` keeps, in bytes.
        let byteCount: Int
        let settle: (_ isForeign: Bool) -> Void

        fileprivate var memoryBytes: Int { 256 + byteCount }
    }

    private static let memoryBytesMax = 4 << 20
    /// The time for one read, after which its claim is dropped.
    private static let patience = Instant.Span.seconds(5)

    private unowned let consumer: ConsumerRunner
    private let context: DeliveryContext
    private let slot: GroupSlot
    private var claims: ArraySlice<Claim> = []
    private var deadline = Instant.distantFuture
    private(set) var memoryBytes = 0

    init(_ consumer: ConsumerRunner) {
        self.consumer = consumer
        context = consumer.context
        slot = consumer.topic.slot
        super.init()
        owner = consumer.owner
    }

    /// Passes an acknowledgement back to the consumer, at once unless that needs a read.
    func verify(_ claim: Claim) {
        if let time = consumer.progress.knownTime(of: claim.delivery.sequence) {
            return claim.settle(claim.delivery.time != time)
        }
        if claims.isEmpty, let isForeign = judge(claim) {
            return claim.settle(isForeign)
        }
        guard claims.isEmpty || memoryBytes < Self.memoryBytesMax && consumer.topic.hasMemory else {
            return
        }
        claims.append(claim)
        memoryBytes += claim.memoryBytes
        consumer.charge()
        if claims.count == 1 { context.scheduler.wake(self) }
    }

    override func run() {
        while !isCancelled, let claim = claims.first {
            let isForeign = judge(claim)
            deadline = min(deadline, context.shard.now + Self.patience)
            if isForeign == nil, context.shard.now < deadline {
                return context.cache.retryLater(self)
            }
            deadline = .distantFuture
            claims = claims.count == 1 ? [] : claims.dropFirst()
            memoryBytes -= claim.memoryBytes
            consumer.charge()
            if let isForeign { claim.settle(isForeign) }
            guard context.scheduler.hasBudget else { return context.scheduler.yield(self) }
        }
    }

    /// Returns whether the delivery was of another message, or `nil` until the message is read.
    private func judge(_ claim: Claim) -> Bool? {
        let groups = context.lower.replicas.groups
        let sequence = claim.delivery.sequence
        context.scheduler.charge(steps: 16)
        guard sequence < consumer.host.nextSequence,
            consumer.host.firstKept(from: sequence) == sequence
        else { return claim.delivery.time < claim.reuse }
        guard var cursor = context.cache.cursor(at: sequence, slot, readsAhead: false, for: self),
            cursor.contains(sequence)
        else { return nil }
        cursor.move(to: sequence)
        var isForeign: Bool?
        _ = cursor.withMessage(of: slot, in: groups) { isForeign = $0.time != claim.delivery.time }
        return isForeign
    }
}
