import Foundation

/// A message of a topic, as `HISTORY` and `SUB … JSON` return it.
package struct StoredMessage: Document, Equatable {
    /// The message's position in its topic, from 1.
    package var sequence: UInt64 = 0
    /// When the leader accepted the message: RFC 3339 in UTC, with nine fractional digits.
    package var time = ""
    /// The Lamport clock's value when the leader accepted the message.
    package var lamport: UInt64?
    /// When the event happened according to its producer, in the format of ``time``.
    package var eventTime: String?
    /// Whether the message missed the reorder window; `nil` unless the subscription is ordered.
    package var late: Bool?
    /// The subject that the message was published to.
    package var subject = ""
    /// The subject's exact bytes, if it is not UTF-8.
    package var subjectBase64: String?
    /// The ID used for deduplication, if the publisher set one.
    package var id: String?
    /// The values of each header.
    package var headers: [String: [String]]?
    /// The whole header block, instead of ``headers``, if it is not UTF-8.
    package var headersBase64: String?
    /// The payload, as text if it is UTF-8, and otherwise in Base64.
    package var data, dataBase64: String?

    package init() {}

    /// The payload's bytes.
    package var payload: [UInt8] { [UInt8](text: data, orBase64: dataBase64) ?? [] }
}

extension [UInt8] {
    /// Reads the fields `data` and `data_base64`; `nil` unless exactly one is given, and is valid.
    package init?(text: String?, orBase64 base64: String?) {
        switch (text, base64.map { Data(base64Encoded: $0) }) {
        case (let text?, nil): self.init(text.utf8)
        case (nil, let bytes??): self.init(bytes)
        case _: return nil
        }
    }

    /// The fields `data` and `data_base64`, of which the first is used if the bytes are UTF-8.
    package var textOrBase64: (text: String?, base64: String?) {
        let text = String(validating: self, as: UTF8.self)
        return (text, text == nil ? Data(self).base64EncodedString() : nil)
    }
}
