import WiberBase
import WiberConsumer

/// A consumer's settings as JSON has them, where numbers can be negative and there are two names.
struct ConsumerFields: Equatable {
    /// The settings that have the same form in JSON.
    var plain = ConsumerConfiguration()
    var durableName: ByteString = ""
    var ackWait: Int64 = 0
    var deliveriesMax: Int64 = 0
    var backoff: [Int64] = []
    var waitingMax: Int64 = 0
    var ackPendingMax: Int64 = 0
    var batchMax: Int64 = 0
    var expiryMax: Int64 = 0
    var bytesMax: Int64 = 0
    var heartbeat: Int64 = 0
    var inactiveThreshold: Int64 = 0
    var replicas: Int64 = 0
    var priorityTimeout: Int64 = 0
    /// The flags of a request from nats-server's mirrors and sources, which are not stored.
    var isDirect = false
    var isSourcing = false

    init() {}

    init(_ configuration: ConsumerConfiguration) {
        func limit(_ limit: UInt64) -> Int64 { limit == 0 ? -1 : Int64(clamping: limit) }
        plain = configuration
        durableName = configuration.isDurable ? configuration.name : ""
        ackWait = Int64(clamping: configuration.ackWait)
        deliveriesMax = limit(configuration.deliveriesMax)
        backoff = configuration.backoff.map { Int64(clamping: $0) }
        waitingMax = Int64(clamping: configuration.pull.waitingMax)
        let hasNoAcks = configuration.ackPolicy == .none && configuration.ackPendingMax == 0
        ackPendingMax = hasNoAcks ? 0 : limit(configuration.ackPendingMax)
        batchMax = Int64(clamping: configuration.pull.batchMax)
        expiryMax = Int64(clamping: configuration.pull.expiryMax)
        bytesMax = Int64(clamping: configuration.pull.bytesMax)
        heartbeat = Int64(clamping: configuration.push.heartbeat)
        inactiveThreshold = Int64(clamping: configuration.inactiveThreshold)
        replicas = Int64(clamping: configuration.replicas)
        priorityTimeout = Int64(clamping: configuration.priority.timeout)
    }

    /// The settings without the server's metadata, and with 0 for each negative number.
    var configuration: ConsumerConfiguration {
        var result = plain
        result.isDurable = !durableName.isEmpty
        if result.isDurable { result.name = durableName }
        result.ackWait = UInt64(clamping: ackWait)
        result.deliveriesMax = UInt64(clamping: deliveriesMax)
        result.backoff = backoff.map { UInt64(clamping: $0) }
        result.pull.waitingMax = UInt64(clamping: waitingMax)
        result.ackPendingMax = UInt64(clamping: ackPendingMax)
        result.pull.batchMax = UInt64(clamping: batchMax)
        result.pull.expiryMax = UInt64(clamping: expiryMax)
        result.pull.bytesMax = UInt64(clamping: bytesMax)
        result.push.heartbeat = UInt64(clamping: heartbeat)
        result.inactiveThreshold = UInt64(clamping: inactiveThreshold)
        result.replicas = UInt64(clamping: replicas)
        result.priority.timeout = UInt64(clamping: priorityTimeout)
        result.metadata = ServerMetadata.removed(from: plain.metadata)
        if result.pauseUntil?.rawValue == 0 { result.pauseUntil = nil }
        return result
    }
}
