import WiberBase
import WiberJetStream

/// Recognizes the messages that have the same original as an erased one
/// (docs/design/segments.md#erasing-copies).
///
///     byte  size  field
///     0     4+n   topic     of the original
///     …     8     group
///     …     8     sequence
///     …     8     time
///     …     8     MQTT ID   absent, with the digest, unless the message came over MQTT
///     …     16    digest    of the payload
struct CopyKey {
    /// The identity of an MQTT publish.
    ///
    /// Any NATS client can set the header with the ID, so a copy must also have the same payload.
    struct Publish: Equatable {
        let id: UInt64
        let payload: Digest128

        static func id(of body: MessageBody) -> UInt64? {
            NATSHeaders.text(of: .mqttID, in: body.headers).flatMap { UInt64($0) }
        }
    }

    /// The oldest known form of the message.
    ///
    /// The time is zero if that form is deleted. The group then decides, unless it is zero too.
    let original: Ancestor
    let publish: Publish?

    /// Returns whether a message of `topic` is the original, or a copy.
    func matches(_ message: Message, in topic: ByteString, _ digester: Digester) -> Bool {
        if message.sequence == original.sequence, message.time == original.time,
            topic == original.topic
        {
            return true
        }
        if let publish, Publish.id(of: message.body) == publish.id,
            digester(message.body.payload) == publish.payload
        {
            return true
        }
        return Ancestor.all(of: message.body).contains(where: isOriginal)
    }

    private func isOriginal(_ ancestor: Ancestor) -> Bool {
        guard ancestor.sequence == original.sequence, ancestor.topic == original.topic else {
            return false
        }
        guard original.time == .zero else { return ancestor.time == original.time }
        return original.group.rawValue == 0 || ancestor.group == original.group
    }
}

extension CopyKey {
    init(encoded bytes: UnsafeRawBufferPointer) throws(CodecError) {
        var reader = ByteReader(bytes)
        original = Ancestor(
            topic: ByteString(bytes: try reader.blob()),
            group: GroupID(try reader.integer(UInt64.self)),
            sequence: try reader.identifier(),
            time: try reader.identifier()
        )
        guard reader.remaining > 0 else {
            publish = nil
            return
        }
        publish = Publish(
            id: try reader.integer(),
            payload: Digest128(high: try reader.integer(), low: try reader.integer())
        )
    }

    var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendBlob(original.topic.utf8)
        var numbers = [original.group.rawValue, original.sequence.rawValue, original.time.rawValue]
        if let publish { numbers += [publish.id, publish.payload.high, publish.payload.low] }
        for number in numbers { bytes.appendInteger(number) }
        return bytes
    }
}
