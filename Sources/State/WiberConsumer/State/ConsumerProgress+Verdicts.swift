import WiberBase

extension ConsumerProgress {
    /// Whether a verdict needs the lease of a delivery, and that lease has ended.
    ///
    /// It has if the message is finished, returned or delivered again. An acknowledgement needs no
    /// lease, because the work is done. A termination may be repeated, but must not take a message
    /// from the worker that has it now.
    public func isStale(_ verdict: Acknowledgement, of delivery: Delivery) -> Bool {
        switch verdict {
        case .ack, .next, .unknown: return false
        case .terminate:
            guard let position = open.position(of: delivery.sequence) else { return false }
            let message = open[position]
            return message.stage != .reserved && message.stage != .dead
                && delivery.count < message.deliveries
        case .nak, .inProgress:
            guard let position = open.position(of: delivery.sequence) else { return true }
            let message = open[position]
            return message.stage == .reserved || message.stage == .dead
                || delivery.count < message.deliveries
                || verdict == .inProgress && message.wait == .delay
        }
    }
}
