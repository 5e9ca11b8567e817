import Foundation
package import WiberClient
import WiberConfig

extension Delay {
    /// The forms that ``init(parsing:)`` accepts, for error messages.
    package static let rule =
        "Use a duration such as 90s, 1h30m or 7d, or a time such as 2030-11-23T08:00:00Z."

    /// Parses a duration or an RFC 3339 time.
    package init?(parsing text: String) {
        if let nanoseconds = Quantities.nanoseconds(text) {
            self = .after(.nanoseconds(nanoseconds))
        } else if let time = UnixTime(rfc3339: text) {
            self = .until(time)
        } else {
            return nil
        }
    }
}

extension DelayedMessage {
    /// The number of bytes of each body in a list.
    package static let previewLength = 200

    /// The message as a JSON object, with `data_base64` instead of `data` if it is not UTF-8.
    package var fields: [String: Any] {
        var fields: [String: Any] = [
            "id": id, "subject": subject, "due": due.description, "size": size,
        ]
        if let text = String(validating: payload.bytes, as: UTF8.self) {
            fields["data"] = text
        } else {
            fields["data_base64"] = Data(payload.bytes).base64EncodedString()
        }
        return fields
    }
}

extension DelayedMessages {
    /// Runs operations on the queue, and throws their errors in the words of the command line.
    package func withRemedies<Value>(
        _ body: (DelayedMessages) async throws -> Value
    ) async throws -> Value {
        do {
            return try await body(self)
        } catch let error as WiberError {
            guard error.code == .messageNotFound else { throw ClientError(error) }
            throw ClientError.refused(
                "ERR NO_MESSAGE \(error.message) List the waiting messages with"
                    + " `wiber delayed ls \(topic.name)`."
            )
        }
    }
}
