import WiberBase
import WiberConsumer

extension ConsumerFields {
    static let waitingMaxDefault: Int64 = 512
    static let ackWaitDefault: Int64 = 30_000_000_000
    static let ackPendingMaxDefault: Int64 = 1_000
    /// The inactive threshold of a consumer without a durable name.
    private static let ephemeralThresholdDefault: UInt64 = 5_000_000_000

    /// The only heartbeat that the ack policy `flow_control` allows.
    static let flowControlHeartbeat: Int64 = 1_000_000_000

    private var needsAckWait: Bool {
        ackWait == 0 && (plain.ackPolicy == .explicit || plain.ackPolicy == .all)
    }

    /// The first correction that `pedantic` refuses instead of making it.
    func pedanticRefusal(limits: TopicConfiguration.Stream) -> APIError? {
        let usualWait = needsAckWait ? Self.ackWaitDefault : ackWait
        let rules: [(isBroken: Bool, reason: String)] = [
            (deliveriesMax < -1, "max_deliver must be set to -1"),
            (waitingMax < 0, "max_waiting must not be negative"),
            (ackPendingMax < -1, "max_ack_pending must be set to -1"),
            (batchMax < 0, "max_batch must not be negative"),
            (expiryMax < 0, "max_expires must not be negative"),
            (bytesMax < 0, "max_bytes must not be negative"),
            (heartbeat < 0, "idle_heartbeat must not be negative"),
            (inactiveThreshold < 0, "inactive_threshold must not be negative"),
            (priorityTimeout < 0, "priority_timeout must not be negative"),
            (
                (backoff.first ?? usualWait) != usualWait,
                "first backoff value has to equal batch AckWait"
            ),
            (
                ackPendingMax == 0 && limits.consumerAckPendingMax > 0,
                "max_ack_pending must be set if it's configured in stream limits"
            ),
            (
                inactiveThreshold == 0 && limits.consumerInactiveThreshold > 0,
                "inactive_threshold must be set if it's configured in stream limits"
            ),
        ]
        return rules.first(where: \.isBroken).map {
            APIError(400, 10_157, "pedantic mode: \($0.reason)")
        }
    }

    /// Applies the settings that the ack policy `flow_control` implies.
    mutating func applyFlowControl() {
        guard plain.ackPolicy == .flowControl else { return }
        (plain.push.hasFlowControl, heartbeat) = (true, Self.flowControlHeartbeat)
    }

    /// Applies the stream's consumer limits and the defaults of nats-server.
    mutating func applyDefaults(limits: TopicConfiguration.Stream) {
        let takesAcks = plain.ackPolicy != .none
        if waitingMax <= 0, !plain.isPush { waitingMax = Self.waitingMaxDefault }
        if needsAckWait { ackWait = Self.ackWaitDefault }
        if let first = backoff.first { ackWait = first }
        if ackPendingMax == 0 { ackPendingMax = Int64(clamping: limits.consumerAckPendingMax) }
        if ackPendingMax == 0, takesAcks { ackPendingMax = Self.ackPendingMaxDefault }
        if priorityTimeout <= 0, plain.priority.policy == .pinnedClient {
            priorityTimeout = PriorityRules.timeoutDefault
        }
        if inactiveThreshold <= 0 {
            let standard = durableName.isEmpty ? Self.ephemeralThresholdDefault : 0
            let limit = limits.consumerInactiveThreshold
            inactiveThreshold = Int64(clamping: limit > 0 ? limit : standard)
        }
    }
}

extension TopicConfiguration.Stream {
    /// Returns the limits without the defaults that came after a consumer, and would harm it.
    ///
    /// An update must not make a permanent consumer expire, or limit the acks of one without acks.
    func sparing(_ existing: ConsumerConfiguration?) -> Self {
        guard let existing else { return self }
        var limits = self
        if existing.inactiveThreshold == 0 { limits.consumerInactiveThreshold = 0 }
        if existing.ackPolicy == .none, existing.ackPendingMax == 0 {
            limits.consumerAckPendingMax = 0
        }
        return limits
    }
}
