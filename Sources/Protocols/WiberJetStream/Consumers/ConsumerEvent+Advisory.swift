public import WiberBase
public import WiberConsumer
import WiberJSON

extension ConsumerEvent {
    /// Returns the message that reports the event; `domain` may be empty.
    public func advisory(
        stream: ByteString,
        consumer: ByteString,
        domain: String,
        id: String,
        time: Timestamp
    ) -> (subject: String, json: [UInt8]) {
        let json = Advisory.json(type: names.type, id: id, time: time, domain: domain) { json in
            json.field("stream", stream)
            json.field("consumer", consumer)
            writeDetails(into: &json, time: time)
        }
        let subject: [UInt8] = advisorySubject(stream: stream, consumer: consumer)
        return (String(decoding: subject, as: UTF8.self), json)
    }

    /// Returns the subject of the event's message, which costs much less than the message.
    public func advisorySubject(stream: ByteString, consumer: ByteString) -> [UInt8] {
        var subject: [UInt8] = []
        subject.reserveCapacity(64 + stream.utf8.count + consumer.utf8.count)
        subject.appendLiteral("$JS.EVENT.")
        subject += names.subject.utf8
        subject.append(UInt8(ascii: "."))
        subject += stream.utf8
        subject.append(UInt8(ascii: "."))
        subject += consumer.utf8
        return subject
    }

    private var names: (subject: String, type: String) {
        switch self {
        case .created: ("ADVISORY.CONSUMER.CREATED", "advisory.v1.consumer_action")
        case .deleted: ("ADVISORY.CONSUMER.DELETED", "advisory.v1.consumer_action")
        case .paused: ("ADVISORY.CONSUMER.PAUSE", "advisory.v1.consumer_pause")
        case .exhausted: ("ADVISORY.CONSUMER.MAX_DELIVERIES", "advisory.v1.max_deliver")
        case .naked: ("ADVISORY.CONSUMER.MSG_NAKED", "advisory.v1.nak")
        case .terminated: ("ADVISORY.CONSUMER.MSG_TERMINATED", "advisory.v1.terminated")
        case .pinned: ("ADVISORY.CONSUMER.PINNED", "advisory.v1.consumer_group_pinned")
        case .unpinned: ("ADVISORY.CONSUMER.UNPINNED", "advisory.v1.consumer_group_unpinned")
        case .sampled: ("METRIC.CONSUMER.ACK", "metric.v1.consumer_ack")
        }
    }

    private func writeDetails(into json: inout JSONWriter, time: Timestamp) {
        func write(_ delivery: Delivery) {
            json.field("consumer_seq", delivery.consumerSequence)
            json.field("stream_seq", delivery.sequence.rawValue)
            json.field("deliveries", delivery.count)
        }
        switch self {
        case .created: json.field("action", "create")
        case .deleted: json.field("action", "delete")
        case .paused(let until):
            let until = until ?? Timestamp(rawValue: 0)
            json.field("paused", until > time)
            json.field("pause_until", until.apiText)
        case .exhausted(let sequence, let deliveries):
            json.field("stream_seq", sequence.rawValue)
            json.field("deliveries", deliveries)
        case .naked(let delivery): write(delivery)
        case .terminated(let delivery, let reason):
            write(delivery)
            if !reason.isEmpty { json.field("reason", reason) }
        case .pinned(let pin):
            json.field("group", pin.group)
            json.field("pinned_id", "\(pin.id)")
        case .unpinned(let group, let isTimeout):
            json.field("group", group)
            json.field("reason", isTimeout ? "timeout" : "admin")
        case .sampled(let delivery, let delay):
            write(delivery)
            json.field("ack_time", signed: Int64(clamping: delay))
        }
    }
}
