import Foundation
package import WiberBase
import WiberConfig
import WiberJSON
package import WiberJetStream
package import WiberManagementAPI

/// A request to the JetStream API about a topic's consumers, from a command or an HTTP route.
package struct ConsumerRequest: Sendable {
    /// The rule for the names of topics and consumers, for error messages.
    package static let nameRule = #"use 1 to 255 bytes, without spaces or any of . * > / \"#

    let endpoint: Endpoint
    private let topic: String
    private let consumer: String?
    /// The request's JSON, which may be empty.
    package let payload: [UInt8]
    /// The message that the subject names after the consumer.
    private var sequence: UInt64?

    /// Creates a request; the names must be valid, or the subject would address something else.
    package init(_ endpoint: Endpoint, topic: String, consumer: String?, payload: [UInt8] = []) {
        self.endpoint = endpoint
        self.topic = topic
        self.consumer = consumer
        self.payload = payload
    }

    /// The tokens after `$JS.API.`.
    package var subject: String {
        [endpoint.row.prefix, topic, consumer, sequence.map { String($0) }].compactMap(\.self)
            .joined(separator: ".")
    }

    /// Asks for a topic; an edit sets `isCurrent`, so that a lagging leader reports no old settings.
    static func stream(_ topic: String, isCurrent: Bool) -> Self {
        let payload = isCurrent ? Array(#"{"wiber_current":true}"#.utf8) : []
        return Self(.streamInfo, topic: topic, consumer: nil, payload: payload)
    }

    /// Asks for one consumer, with the explanation of its state if the server has one.
    package static func info(topic: String, consumer: String, explains: Bool = true) -> Self {
        let payload = explains ? Array(#"{"wiber_explain":true}"#.utf8) : []
        return Self(.consumerInfo, topic: topic, consumer: consumer, payload: payload)
    }

    /// Asks for a page of consumers, in the order of their names.
    package static func list(
        topic: String,
        offset: Int,
        limit: Int? = nil,
        explains: Bool = true,
        isForEdit: Bool = false
    ) -> Self {
        var fields = [#""offset":\#(offset)"#]
        if isForEdit { fields.append(#""wiber_current":true"#) }
        if explains { fields.append(#""wiber_explain":true"#) }
        if let limit { fields.append(#""wiber_limit":\#(limit)"#) }
        let payload = "{\(fields.joined(separator: ","))}"
        return Self(.consumerList, topic: topic, consumer: nil, payload: Array(payload.utf8))
    }

    /// Pauses a consumer until a time, or resumes it if `end` is `nil`.
    package static func pause(topic: String, consumer: String, until end: Timestamp?) -> Self {
        var json = JSONWriter()
        json.object { json in
            if let end { json.field("pause_until", end) }
        }
        return Self(.consumerPause, topic: topic, consumer: consumer, payload: json.bytes)
    }

    /// Ends the pin of a priority group.
    package static func unpin(topic: String, consumer: String, group: String) -> Self {
        var json = JSONWriter()
        json.object { $0.field("group", group) }
        return Self(.consumerUnpin, topic: topic, consumer: consumer, payload: json.bytes)
    }

    /// Asks for a page of unacknowledged messages.
    package static func unacked(topic: String, consumer: String, _ query: UnackedQuery) -> Self {
        Self(
            .consumerUnacked,
            topic: topic,
            consumer: consumer,
            payload: UnackedQuery.table.encode(query)
        )
    }

    /// Delivers an unacknowledged message again.
    package static func retry(topic: String, consumer: String, sequence: UInt64) -> Self {
        var request = Self(.consumerRetry, topic: topic, consumer: consumer)
        request.sequence = sequence
        return request
    }

    /// Gives up on an unacknowledged message.
    package static func terminate(
        topic: String,
        consumer: String,
        sequence: UInt64,
        reason: String?
    ) -> Self {
        var json = JSONWriter()
        json.object { $0.field("reason", reason) }
        var request = Self(
            .consumerTerminate,
            topic: topic,
            consumer: consumer,
            payload: json.bytes
        )
        request.sequence = sequence
        return request
    }

    /// Reads the end of a pause from a duration or an RFC 3339 time; `nil` unless it is ahead.
    package static func pauseEnd(_ text: String) -> Timestamp? {
        let now = UInt64(max(0, Date().timeIntervalSince1970) * 1e9)
        // A duration is at most `Int64.max`, so the sum cannot overflow.
        let end =
            Timestamp(rfc3339: text)?.rawValue ?? Quantities.nanoseconds(text).map { now + $0 }
        guard let end, end > now else { return nil }
        return min(Timestamp(rawValue: end), .endOfLongestPause)
    }

    /// Describes an error of this request; `hint` says how to list the consumers of a topic.
    package func failure(_ error: APIError, hint: (_ topic: String) -> String) -> APIFailure {
        let code = error.errorCode
        guard code != .noTopic else { return .noTopic(topic) }
        let isRefused =
            sequence != nil && error.code == InterventionRequest.refusalCode
            && code == .badArguments
        return APIFailure(isRefused ? .badState : code, describe(error, hint: hint(topic)))
    }

    private func describe(_ error: APIError, hint: String) -> String {
        switch error.code {
        case APIError.consumerNotFound.code:
            "Topic \(topic) has no consumer '\(consumer ?? "")'. \(hint)"
        case APIError.unavailable.code:
            "No leader answered for topic \(topic)."
                + (isChange ? " The change may still take effect." : "")
                + " Check the nodes with `wiber cluster status`."
        case APIError.noPeers.code:
            "Cannot place the replicas of \(topic): \(error.text). Look for drained or missing nodes"
                + " with `wiber cluster status`, or ask for fewer replicas or other tags."
        case APIError.consumerExists.code:
            "Topic \(topic) already has a consumer '\(consumer ?? "")' with other settings."
                + " Change it with `wiber consumer edit`, or choose another name."
        case InterventionRequest.refusalCode where sequence != nil: error.text
        case _
        where error.text.contains("can not be updated") || error.text.hasPrefix("can not update"):
            "This setting of a consumer cannot be changed: \(error.text). \(ConsumerEdit.remedy)"
        case APIError.consumerNameInUse.code:
            "The push subject cannot be changed while it has a subscriber. Stop that client first."
        case _ where error.text.hasPrefix("invalid reset: below"):
            "A consumer cannot go back before the start with which it was created. Choose a"
                + " later position, or create another consumer."
        default:
            "The server refused the request: \(error.text.dropLast(error.text.hasSuffix(".") ? 1 : 0)) (error \(error.code))."
        }
    }

    /// Whether the request changes a consumer.
    package var isChange: Bool {
        ![
            .consumerInfo, .consumerList, .consumerUnacked, .consumerKeys, .streamInfo, .messageGet,
            .queueInfo, .scheduleList,
        ]
        .contains(
            endpoint
        )
    }
}
