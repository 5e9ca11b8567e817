package import Foundation
package import WiberClient

/// A message of a topic, as `HISTORY` and `SUB … JSON` return it.
package struct StoredMessage: JSONReply, Equatable {
    /// The message's position in its topic, from 1.
    package let sequence: UInt64
    /// When the leader accepted the message: RFC 3339 in UTC, with nine fractional digits.
    package let time: String
    /// The Lamport clock's value when the leader accepted the message.
    package let lamport: UInt64?
    /// When the event happened according to its producer, in the format of ``time``.
    package let eventTime: String?
    /// Whether the message missed the reorder window; `nil` unless the subscription is ordered.
    package let isLate: Bool?
    /// The subject that the message was published to.
    package let subject: String
    /// The ID used for deduplication, if the publisher set one.
    package let id: String?
    /// The values of each header.
    package let headers: [String: [String]]?
    /// The whole header block, instead of ``headers``, if it is not UTF-8.
    package let headersBase64: String?
    /// The payload, as text if it is UTF-8, and otherwise in Base64.
    package let data, dataBase64: String?

    private enum CodingKeys: String, CodingKey {
        case sequence, time, lamport, subject, id, headers, data
        case eventTime = "event_time"
        case isLate = "late"
        case headersBase64 = "headers_base64"
        case dataBase64 = "data_base64"
    }

    /// Converting the keys of every message would slow down long reads.
    package static var keys: JSONDecoder.KeyDecodingStrategy { .useDefaultKeys }

    /// The payload's bytes.
    package var payload: [UInt8] {
        if let data { return Array(data.utf8) }
        return dataBase64.flatMap { Data(base64Encoded: $0) }.map { Array($0) } ?? []
    }

    /// The message as a JSON object, with the server's keys.
    package var fields: [String: Any] {
        var fields: [String: Any] = ["sequence": sequence, "time": time, "subject": subject]
        if let lamport { fields["lamport"] = lamport }
        if let eventTime { fields["event_time"] = eventTime }
        if let isLate { fields["late"] = isLate }
        if let id { fields["id"] = id }
        if let headers { fields["headers"] = headers }
        if let headersBase64 { fields["headers_base64"] = headersBase64 }
        if let data { fields["data"] = data }
        if let dataBase64 { fields["data_base64"] = dataBase64 }
        return fields
    }
}

extension StoredMessage {
    /// Describes a message that a consumer has delivered.
    package init(_ message: TopicMessage) {
        let payload = message.payload.bytes
        let values = Dictionary(grouping: message.headers, by: \.name).mapValues { $0.map(\.value) }
        let text = String(validating: payload, as: UTF8.self)
        self.init(
            sequence: message.sequence,
            time: message.time.description,
            lamport: nil,
            eventTime: nil,
            isLate: values["Wiber-Late"].map { $0 == ["true"] },
            subject: message.subject,
            id: values["Nats-Msg-Id"]?.first,
            headers: values.isEmpty ? nil : values,
            headersBase64: nil,
            data: text,
            dataBase64: text == nil ? Data(payload).base64EncodedString() : nil
        )
    }
}

/// The reply to one `HISTORY` request.
package struct HistoryPage: JSONReply {
    /// The topic's name.
    package let topic: String
    /// The messages, oldest first.
    package let messages: [StoredMessage]

    package static var keys: JSONDecoder.KeyDecodingStrategy { StoredMessage.keys }
}
