import WiberBase
import WiberClientProtocols
import WiberTime

/// Memory use and late-message count, summed over a node's event-time subscriptions.
final class ReorderMemory {
    fileprivate(set) var byteCount = 0
    fileprivate(set) var lateCount: UInt64 = 0
}

/// A text-protocol subscription that delivers by event time, and its share of the node's memory.
final class OrderedReader {
    private let memory: ReorderMemory
    private var delivery: OrderedDelivery

    init(_ order: SubscribeOptions.Order, at cursor: ReorderCursor, memory: ReorderMemory) {
        self.memory = memory
        delivery = OrderedDelivery(order, at: cursor)
    }

    deinit { memory.byteCount -= delivery.byteCount }

    /// The memory for messages that are held back, in bytes.
    var byteCount: Int { delivery.byteCount }

    /// Lends the subscription's state for a batch of messages.
    func update<Result>(_ body: (inout OrderedDelivery) -> Result) -> Result {
        let (bytes, late) = (delivery.byteCount, delivery.lateCount)
        let result = body(&delivery)
        memory.byteCount += delivery.byteCount - bytes
        memory.lateCount += delivery.lateCount - late
        return result
    }
}
