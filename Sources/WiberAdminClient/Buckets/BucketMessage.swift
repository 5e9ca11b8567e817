import Foundation
import WiberBase
import WiberConsumer

/// A message that a bucket's stream stores.
struct BucketMessage {
    let subject: String
    let sequence: UInt64
    let time: Timestamp
    let headers: [NATSHeaderField]
    let payload: [UInt8]

    /// Takes a consumer's delivery.
    init(_ message: NATSMessage, _ delivery: Delivery) {
        subject = message.subject
        sequence = delivery.sequence.rawValue
        time = delivery.time
        headers = message.headers
        payload = message.payload
    }

    /// Reads the response to `STREAM.MSG.GET`.
    ///
    /// - Throws: ``ClientError/unexpected(_:)``
    init(response: EncodedObject) throws {
        guard let message = response.object("message"), let subject = message.text("subject"),
            let sequence = message.number("seq"),
            let time = message.text("time").flatMap({ Timestamp(rfc3339: $0) }),
            let block = Data(base64Encoded: message.text("hdrs") ?? ""),
            let data = Data(base64Encoded: message.text("data") ?? "")
        else { throw ClientError.unexpected(String(decoding: response.bytes, as: UTF8.self)) }
        self.subject = subject
        self.sequence = sequence
        self.time = time
        headers = block.withUnsafeBytes(NATSHeaderField.fields)
        payload = Array(data)
    }

    func header(_ name: String) -> String? { headers.first { $0.name == name }?.value }
}
