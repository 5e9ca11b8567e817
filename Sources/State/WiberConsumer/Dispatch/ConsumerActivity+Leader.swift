import WiberBase

extension ConsumerActivity {
    /// Returns the logged times, replaced with those of this leader where it has any.
    func updated(with own: (delivery: Instant?, ack: Instant?), _ host: any DispatchHost) -> Self {
        func clusterTime(of instant: Instant) -> Timestamp {
            let time = host.time.rawValue
            return Timestamp(time - min(time, host.now.since(instant).nanoseconds))
        }
        return ConsumerActivity(
            lastDelivery: own.delivery.map(clusterTime) ?? lastDelivery,
            lastAck: own.ack.map(clusterTime) ?? lastAck
        )
    }
}
