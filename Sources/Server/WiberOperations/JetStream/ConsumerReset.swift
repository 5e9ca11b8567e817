import Foundation
package import WiberBase
import WiberConfig
package import WiberJSON
import WiberJetStream
package import WiberManagementAPI
import WiberNodeClient

/// The position to which a consumer is reset, and the effect of that.
package struct ConsumerReset: Equatable, Sendable {
    /// The next message to deliver, as a user describes it.
    package enum Target: Equatable, Sendable {
        /// The oldest message.
        case first
        /// The next message that is published.
        case end
        case sequence(UInt64)
        /// The first message at or after a time.
        case time(Timestamp)
    }

    /// The sequence at which the consumer continues.
    package let sequence: UInt64
    /// The range of the messages that the consumer has passed, and delivers again.
    package let repeated: ClosedRange<UInt64>?
    /// The range of the unfinished messages that the consumer gives up.
    package let skipped: ClosedRange<UInt64>?
    /// Whether the topic deletes the messages that its consumers are done with.
    private let isQueue: Bool

    /// Compares a sequence from 1 on with the info of a consumer and that of its stream.
    package init(to sequence: UInt64, consumer: JSONObject, stream: JSONObject) {
        func range(_ low: UInt64, _ high: UInt64) -> ClosedRange<UInt64>? {
            let first = max(low, 1, stream.object("state")?.number("first_seq") ?? 1)
            return first <= high ? first...high : nil
        }
        let delivered = consumer.object("delivered")?.number("stream_seq") ?? 0
        let floor = consumer.object("ack_floor")?.number("stream_seq") ?? 0
        // Wiber may have delivered messages before older ones, which are still pending.
        let mayHold = consumer["wiber_condition"] != nil && consumer.number("num_pending") != 0
        let done = consumer.number("num_ack_pending") == 0 && !mayHold ? delivered : floor
        self.sequence = sequence
        repeated = range(sequence, delivered)
        skipped = range(min(done, .max - 1) + 1, max(1, sequence) - 1)
        isQueue = stream.object("config")?.text("retention") != "limits"
    }

    /// Sentences that say which messages are skipped or delivered again.
    package var summary: String {
        var sentences = ["The consumer continues at sequence \(sequence)."]
        if let skipped {
            sentences.append(
                "It skips its undelivered and unacknowledged messages \(Self.text(skipped))."
            )
            if isQueue { sentences.append("The topic deletes those that no other consumer needs.") }
        }
        if let repeated {
            sentences.append(
                "It delivers its messages \(Self.text(repeated)) again,"
                    + " even if they were acknowledged."
            )
        }
        if skipped == nil, repeated == nil {
            sentences.append("No message is skipped or delivered again.")
        }
        return sentences.joined(separator: " ")
    }

    /// The reset as a route or a command reports it.
    package var document: ResetPlan {
        var plan = ResetPlan(sequence: sequence, summary: summary)
        plan.skipped = skipped.map { [$0.lowerBound, $0.upperBound] }
        plan.repeated = repeated.map { [$0.lowerBound, $0.upperBound] }
        return plan
    }

    /// Reads an RFC 3339 time, or an age such as `1h`.
    package static func time(_ text: String) -> Timestamp? {
        let now = UInt64(max(0, Date().timeIntervalSince1970) * 1e9)
        return Timestamp(rfc3339: text)
            ?? Quantities.nanoseconds(text).map { Timestamp(rawValue: now - min(now, $0)) }
    }

    private static func text(_ range: ClosedRange<UInt64>) -> String {
        range.lowerBound == range.upperBound
            ? "at sequence \(range.lowerBound)"
            : "from sequence \(range.lowerBound) to \(range.upperBound)"
    }
}

extension ConsumerClient {
    /// Finds the sequence of a target, and the effect of a reset to it, without changing anything.
    ///
    /// Wiber refuses this as it would refuse the reset. `isByOther` leaves out the permissions.
    package func planReset(
        topic: String,
        consumer: String,
        to target: ConsumerReset.Target,
        isByOther: Bool = false
    ) async throws -> ConsumerReset {
        let stream = try await send(ConsumerRequest(.streamInfo, topic: topic, consumer: nil))
        let state = stream.object("state")
        let end = min(state?.number("last_seq") ?? 0, .max - 1) + 1
        let sequence: UInt64? =
            switch target {
            case .first: min(max(1, state?.number("first_seq") ?? 1), end)
            case .end: end
            case .sequence(let sequence): sequence
            case .time(let time): try await firstSequence(of: topic, since: time)
            }
        // A later sequence would silently skip messages that are not published yet.
        guard (1...end).contains(sequence ?? end) else {
            throw ClientError.failed(
                .badNumber,
                "Invalid sequence: use 1 to \(end), which the next message of topic \(topic) gets."
            )
        }
        var query = JSONObject()
        query.set("wiber_explain", true)
        query.set("wiber_reset_seq", sequence ?? end)
        query.set("wiber_reset_by_other", isByOther)
        let payload = explains ? query.bytes : []
        let info = try await send(
            ConsumerRequest(.consumerInfo, topic: topic, consumer: consumer, payload: payload)
        )
        return ConsumerReset(to: sequence ?? end, consumer: info, stream: stream)
    }

    /// Makes a consumer continue at the planned sequence, and forget all deliveries.
    package func reset(topic: String, consumer: String, _ plan: ConsumerReset) async throws {
        var request = JSONObject()
        request.set("seq", plan.sequence)
        if explains { request.set("wiber_any_policy", true) }
        try await send(
            ConsumerRequest(
                .consumerReset,
                topic: topic,
                consumer: consumer,
                payload: request.bytes
            )
        )
    }

    private func firstSequence(of topic: String, since time: Timestamp) async throws -> UInt64? {
        var query = JSONObject()
        // The API takes the time zero for a missing one.
        query.set("start_time", max(time, Timestamp(rawValue: 1)).rfc3339)
        do {
            let request = ConsumerRequest(
                .messageGet,
                topic: topic,
                consumer: nil,
                payload: query.bytes
            )
            return try await send(request).object("message")?.number("seq")
        } catch ClientError.failed(.noMessage, _) {
            return nil
        }
    }
}
