import Foundation
package import WiberBase

/// One revision of a key.
package struct KeyValueEntry: Sendable {
    /// The effect of a revision on its key.
    package enum Operation: String, Sendable {
        case put
        /// Deleted the key, and kept its history.
        case delete
        /// Deleted the key and its history, as an expiry also does.
        case purge
    }

    /// The key.
    package let key: String
    /// The revision, which grows with every write to the bucket.
    package let revision: UInt64
    /// When the revision was written.
    package let time: Timestamp
    /// The effect of the revision.
    package let operation: Operation
    /// The value, or its start if the entry is truncated.
    package private(set) var value: [UInt8]
    /// The size of the whole value, in bytes.
    package let size: Int

    init(_ message: BucketMessage, subjectPrefix: String) {
        key = String(decoding: message.subject.utf8.dropFirst(subjectPrefix.count), as: UTF8.self)
        revision = message.sequence
        time = message.time
        value = message.payload
        let omittedSize = value.isEmpty ? message.header("Nats-Msg-Size").flatMap { Int($0) } : nil
        size = omittedSize ?? value.count
        operation =
            switch (message.header("KV-Operation"), message.header("Nats-Marker-Reason")) {
            case ("DEL", _), (nil, "Remove"): .delete
            case ("PURGE", _), (nil, "MaxAge"), (nil, "Purge"): .purge
            case _: .put
            }
    }

    /// Returns the entry with at most `length` bytes of its value.
    package func truncated(to length: Int) -> KeyValueEntry {
        guard value.count > length else { return self }
        // Do not cut a UTF-8 character, or the text would look binary.
        let end = (max(0, length - 3)...length).last { value[$0] & 0xC0 != 0x80 } ?? length
        var entry = self
        entry.value = Array(value[..<end])
        return entry
    }

    /// The entry as a JSON object, with `data_base64` instead of `data` if it is not UTF-8.
    package var fields: [String: Any] {
        var fields: [String: Any] = [
            "key": key, "revision": revision, "time": time.rfc3339, "size": size,
            "operation": operation.rawValue,
        ]
        guard !value.isEmpty || size == 0 else { return fields }
        if let text = String(validating: value, as: UTF8.self) {
            fields["data"] = text
        } else {
            fields["data_base64"] = Data(value).base64EncodedString()
        }
        return fields
    }
}
