import WiberBase
import WiberMQTT
import WiberSubject

/// A core message as MQTT subscribers get it, which is converted once for all of them.
///
/// Every delivery reads its properties, and no access to one of them calls another component.
/// They therefore skip the dynamic exclusivity check.
final class LiveMessage {
    /// The values of ``MessageHeaders`` that each delivery reads, which are cheap to copy.
    struct Marks {
        var origin: UInt64?
        var storedTag: UInt64?
        var retainedSequence: UInt64?
        var expiresAt: UInt64?
    }

    /// The largest header block that is compared with that of the next message, in bytes.
    private static let comparedLengthMax = 512

    /// Differs from that of every other message on this node.
    @exclusivity(unchecked) private(set) var number: UInt64 = 0
    /// `nil` if MQTT cannot name the subject.
    @exclusivity(unchecked) private(set) var topic: [UInt8]?
    @exclusivity(unchecked) private(set) var marks = Marks()

    @exclusivity(unchecked) private var encodedProperties: [UInt8]?
    /// The subject from which ``topic`` was converted.
    @exclusivity(unchecked) private var subject: [UInt8] = []
    /// The block from which the headers and the properties were converted, if ``isBlockKnown``.
    @exclusivity(unchecked) private var block: [UInt8] = []
    @exclusivity(unchecked) private var isBlockKnown = false

    /// Makes this the conversion of another message, and keeps the parts that both have in common.
    fileprivate func convert(_ message: NATSPublish, number: UInt64) {
        self.number = number
        if !subject.withUnsafeBytes({ message.subject.isEqual(to: $0) }) {
            topic = TopicMapping.topic(of: message.subject)
            subject.removeAll(keepingCapacity: true)
            subject.append(contentsOf: message.subject)
        }
        let given: UnsafeRawBufferPointer = message.headers ?? .init(start: nil, count: 0)
        // A reply subject becomes a property.
        let isComparable: Bool = given.count <= Self.comparedLengthMax && message.reply == nil
        if isComparable, isBlockKnown, block.withUnsafeBytes({ given.isEqual(to: $0) }) { return }
        let headers = MessageHeaders(message.headers, wantsProperties: false)
        marks = Marks(
            origin: headers.origin,
            storedTag: headers.storedTag,
            retainedSequence: headers.retainedSequence,
            expiresAt: headers.expiresAt
        )
        (encodedProperties, isBlockKnown) = (nil, isComparable)
        block.removeAll(keepingCapacity: true)
        if isComparable { block.append(contentsOf: given) }
    }

    /// Returns the encoded properties of the same message, for a subscriber with version 5.
    func properties(of message: NATSPublish) -> [UInt8] {
        if let encodedProperties { return encodedProperties }
        var properties = MessageHeaders(message.headers, wantsProperties: true).properties
        properties.responseTopic =
            properties.responseTopic ?? message.reply.flatMap(TopicMapping.topic)
        let encoded = PacketWriter.encode(properties)
        encodedProperties = encoded
        return encoded
    }
}

/// Converts the core messages that are offered to the MQTT subscribers of this node.
final class LiveMessages {
    @exclusivity(unchecked) private var count: UInt64 = 0
    @exclusivity(unchecked) private var last = LiveMessage()

    /// Returns the conversion that an earlier subscriber has left in `cache`, or else a new one.
    func conversion(of message: NATSPublish, cache: inout AnyObject?) -> LiveMessage {
        if let cached = cache, let live = cached as? LiveMessage { return live }
        count += 1
        // The last conversion is free once the cache of its message has ended.
        if !isKnownUniquelyReferenced(&last) { last = LiveMessage() }
        let live: LiveMessage = last
        live.convert(message, number: count)
        cache = live
        return live
    }
}
