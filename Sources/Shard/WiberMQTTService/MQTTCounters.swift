import WiberShardContext

/// Counts the events of MQTT on this node.
final class MQTTCounters {
    var publishes: UInt64 = 0
    var refusedPublishes: UInt64 = 0
    var deliveries: UInt64 = 0
    var wills: UInt64 = 0
    var takeovers: UInt64 = 0
    var failures: UInt64 = 0

    var metrics: [Metric] {
        [
            .counter(
                "wiber_mqtt_publishes_total",
                "Messages received from MQTT clients.",
                publishes
            ),
            .counter(
                "wiber_mqtt_publishes_refused_total",
                "Messages from MQTT clients that were refused, or could not be stored.",
                refusedPublishes
            ),
            .counter("wiber_mqtt_deliveries_total", "Messages sent to MQTT clients.", deliveries),
            .counter("wiber_mqtt_wills_total", "Wills that this node has published.", wills),
            .counter(
                "wiber_mqtt_takeovers_total",
                "MQTT connections closed because another one took over the session.",
                takeovers
            ),
            .counter(
                "wiber_mqtt_errors_total",
                "MQTT connections closed because of an invalid packet or an unavailable topic.",
                failures
            ),
        ]
    }
}
