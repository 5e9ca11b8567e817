/// One revision of a key.
public struct KeyValueEntry: Sendable {
    /// The effect of a revision on its key.
    public enum Operation: String, Sendable {
        /// Set the key's value.
        case put
        /// Deleted the key, and kept its history.
        case delete
        /// Deleted the key and its history, as an expiry also does.
        case purge
    }

    /// The key.
    public let key: String
    /// The revision, which grows with every write to the bucket.
    public let revision: UInt64
    /// When the server stored the revision.
    public let time: UnixTime
    /// The effect of the revision.
    public let operation: Operation
    /// The value, which is empty in a delete marker and when values were not requested.
    public private(set) var value: Payload
    /// The size of the value in bytes, also when values were not requested.
    public let size: Int

    /// Reads a message whose subject has `prefixLength` bytes before the key.
    init(_ message: TopicMessage, prefixLength: Int) {
        var subject: String = message.subject
        key = subject.withUTF8 { bytes in
            String(
                decoding: UnsafeBufferPointer(rebasing: bytes.dropFirst(prefixLength)),
                as: UTF8.self
            )
        }
        revision = message.sequence
        time = message.time
        value = message.payload
        let omittedSize = message.header("Nats-Msg-Size").flatMap { UInt32($0) } ?? 0
        size = value.bytes.isEmpty ? Int(clamping: omittedSize) : value.bytes.count
        operation =
            switch (message.header("KV-Operation"), message.header("Nats-Marker-Reason")) {
            case ("DEL", _), (nil, "Remove"): .delete
            case ("PURGE", _), (nil, "MaxAge"), (nil, "Purge"): .purge
            case _: .put
            }
    }

    /// Returns the entry with at most `length` bytes of its value.
    func truncated(to length: Int) -> KeyValueEntry {
        guard value.bytes.count > length else { return self }
        let bytes = value.bytes
        // Do not cut a UTF-8 character, or the text would look binary.
        let end = (max(0, length - 3)...length).last { bytes[$0] & 0xC0 != 0x80 } ?? length
        var entry = self
        entry.value = Payload(Array(bytes[..<end]))
        return entry
    }
}
