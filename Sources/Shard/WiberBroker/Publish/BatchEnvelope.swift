package import WiberBase

/// Several publishes that travel to the leader as one, and get one reply
/// (docs/design/publishing.md#batches).
///
/// The payload is 1 for an atomic batch or 0 for an ordered one, and then each body after its
/// 32-bit length. The leader stores all messages of an atomic batch or none. It stores those of an
/// ordered batch up to the first one that it refuses, and fails the batch only if that is the first.
///
/// The reply has the last sequence and the number of stored messages (``StoredBatch``). If the leader
/// refuses the batch's ``Fence``, that number is 0, and the topic's epoch replaces the sequence.
///
/// Behind a fence, an event time is the time at which the sender received the message. The leader
/// does not store it. ``LateReadings`` at the start of a batch count as stored, with the sequence 0.
package struct BatchEnvelope {
    /// The maximum size of an atomic batch, in bytes.
    package static let lengthMax = 8 << 20

    private var bytes: [UInt8]
    /// The offset of each body's length.
    private var starts: [Int] = []

    /// Creates a batch without messages.
    package init(isAtomic: Bool) { bytes = [isAtomic ? 1 : 0] }

    /// The number of messages.
    package var count: Int { starts.count }
    /// The size of the messages, in bytes.
    package var byteCount: Int { bytes.count }

    /// Adds a message.
    package mutating func append(_ body: MessageBody) {
        starts.append(bytes.count)
        bytes.appendInteger(UInt32(body.encodedLength))
        body.encode(into: &bytes)
    }

    /// Adds a header to the last message.
    package mutating func addToLast(header: Header, value: String) {
        guard let start = starts.popLast() else { return }
        let last = Array(bytes[(start + 4)...])
        bytes.removeSubrange(start...)
        last.withUnsafeBytes { last in
            guard let body = try? MessageBody.decode(last) else { return }
            let field = (header, Array(value.utf8))
            let headers = NATSHeaders.rewritten(
                body.headers,
                dropping: { _ in false },
                adding: [field]
            )
            Rewrite(headers: headers).apply(to: body) { append($0) }
        }
    }

    /// Removes the first `count` messages.
    package mutating func removeFirst(_ count: Int) {
        let end = count < starts.count ? starts[count] : bytes.count
        bytes = [bytes[0]] + bytes[end...]
        starts = starts.dropFirst(count).map { $0 - end + 1 }
    }

    /// Returns how many of the first messages fit the limits, which is at least one.
    package func prefixCount(most: Int, bytes limit: Int) -> Int {
        guard count > most || bytes.count > limit else { return count }
        return max(1, starts.prefix(most + 1).count { $0 <= limit } - 1)
    }

    /// Lends the publish with the first `count` messages.
    package func withPublish(of count: Int, _ use: (MessageBody) -> Void) {
        bytes.withUnsafeBytes { bytes in
            let end = count < starts.count ? starts[count] : bytes.count
            var body = MessageBody(payload: .init(rebasing: bytes[..<end]))
            body.isBatch = true
            use(body)
        }
    }

    /// Returns the messages of a publish that `isBatch`, or `nil` if it is malformed.
    static func open(_ envelope: MessageBody) -> (run: PublishRun, isAtomic: Bool)? {
        var (reader, run) = (ByteReader(envelope.payload), PublishRun())
        guard let mode = try? reader.integer(UInt8.self) else { return nil }
        while reader.remaining > 0 {
            guard run.count < ChunkHeader.countMax, let length = try? reader.integer(UInt32.self),
                let bytes = try? reader.slice(Int(length)),
                let body = try? MessageBody.decode(bytes), !body.isBatch
            else { return nil }
            run.append(body, PublishOptions(body.headers))
        }
        guard run.count > 0, mode == 0 || run.byteCount <= lengthMax else { return nil }
        return (run, mode != 0)
    }
}
