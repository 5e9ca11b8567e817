public import WiberBase

extension ConsumerProgress {
    /// Whether a verdict needs the lease of a delivery, and that lease has ended.
    ///
    /// It has if the message is finished, returned or delivered again. An acknowledgement needs no
    /// lease, because the work is done. A termination may be repeated, but must not take a message
    /// from the worker that has it now. A canceled job gets no longer lease.
    public func isStale(_ verdict: Acknowledgement, of delivery: Delivery) -> Bool {
        switch verdict {
        case .ack, .next, .unknown: return false
        case .terminate:
            if let retry = retryTable[delivery.sequence] {
                return delivery.count < retry.deliveries
            }
            guard let position = open.position(of: delivery.sequence) else { return false }
            let message = open[position]
            return message.stage != .reserved && message.stage != .dead
                && delivery.count < message.deliveries
        case .nak, .fail, .inProgress:
            if let retry = retryTable[delivery.sequence] {
                return delivery.count < retry.deliveries || verdict == .inProgress
            }
            guard let position = open.position(of: delivery.sequence) else { return true }
            let message = open[position]
            return message.stage == .reserved || message.stage == .dead
                || delivery.count < message.deliveries
                || verdict == .inProgress && (message.wait == .delay || message.mark == .canceling)
        }
    }

    /// Returns the timestamp of an open message, if this leader has delivered it.
    public func knownTime(of sequence: Sequence) -> Timestamp? {
        open.position(of: sequence).flatMap { open[$0].time == .zero ? nil : open[$0].time }
    }
}
