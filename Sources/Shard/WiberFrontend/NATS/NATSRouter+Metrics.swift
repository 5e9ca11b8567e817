import WiberBase
import WiberShardContext
import WiberSubject

extension NATSRouter {
    var metrics: [Metric] {
        [
            .gauge(
                "wiber_nats_connections",
                "Open NATS client connections.",
                hub.clients.values.count { $0.codec == nil }
            ),
            .gauge(
                "wiber_nats_subscriptions",
                "NATS subscriptions, including those registered by other nodes.",
                hub.subscriberCount
            ),
            .counter(
                "wiber_nats_messages_received_total",
                "Messages received from NATS clients.",
                sessions.counters.natsMessagesIn
            ),
            .counter(
                "wiber_nats_bytes_received_total",
                "Message bytes received from NATS clients.",
                sessions.counters.natsBytesIn
            ),
            .counter(
                "wiber_nats_messages_sent_total",
                "Messages sent to NATS clients.",
                sessions.counters.natsMessagesOut
            ),
            .counter(
                "wiber_nats_bytes_sent_total",
                "Message bytes sent to NATS clients.",
                sessions.counters.natsBytesOut
            ),
            .counter(
                "wiber_nats_messages_routed_total",
                "Core NATS messages routed to other nodes.",
                sessions.counters.natsRouted
            ),
            .counter(
                "wiber_nats_messages_unrouted_total",
                "Core NATS messages dropped because the destination node was unreachable or overloaded.",
                sessions.counters.natsRoutedDropped
            ),
            .counter(
                "wiber_nats_replies_dropped_total",
                "Messages of this node dropped because their subscribers could not be served in time.",
                postponed.droppedCount
            ),
            .counter(
                "wiber_nats_match_hits_total",
                "Subject match cache hits.",
                hub.spaces.all.reduce(UInt64(0)) { $0 &+ $1.table.cacheHits }
            ),
            .counter(
                "wiber_nats_match_misses_total",
                "Subject match cache misses.",
                hub.spaces.all.reduce(UInt64(0)) { $0 &+ $1.table.cacheMisses }
            ),
        ]
    }
}
