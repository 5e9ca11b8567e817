import WiberBase
import WiberMQTT

/// The state of a session, as the topic for sessions stores it.
///
/// The encoding has a version byte, and then the fields in the order of ``encode()``. Integers are
/// little-endian, and lists and bytes follow their 32-bit count. Eight bytes before
/// ``sentThrough`` are reserved.
struct SessionRecord {
    /// The only lease that may change the record.
    struct Holder: Equatable {
        let node: UInt64
        let lease: UInt64
    }

    /// The message to publish after the connection has ended.
    struct Will {
        var publish: Publish
        /// In seconds.
        var delay: UInt32
        /// Makes the message ID, so that two nodes that publish the will store it once.
        var number: UInt64
        var author: WillAuthor
    }

    /// One life of the topic for messages, within which a sequence means one message.
    struct History: Equatable {
        /// Differs after a recovery or a restore, but is the same on a standby; 0 if unknown.
        var stamp: UInt64 = 0
    }

    /// A publish with QoS 2 that the client has not released.
    struct Incoming {
        /// Makes the message ID.
        let number: UInt64
        var isStored = false
    }

    /// A delivery that the client has not completed.
    struct Outgoing {
        let packetID: UInt16
        let sequence: UInt64
        let qos: QoS
        /// Whether the client has answered with PUBREC, so that only PUBREL may be repeated.
        let isReceived: Bool
    }

    /// The most subscriptions of a persistent session.
    static let subscriptionsMax = 8_192

    private static let version: UInt8 = 1
    /// The limits of a record, which no session can exceed, but a forged record could.
    private static let limits = (filterBytes: 2 << 20, headerBytes: 64 << 10)

    /// A random number, which differs from that of an earlier session with the same client ID.
    var id: UInt64 = 0
    /// `nil` unless a connection uses the session, or a node is cleaning it up.
    var holder: Holder?
    /// The end of the last connection, in Unix milliseconds; `nil` while it is open.
    var endedAt: UInt64?
    /// The time for which the session outlives its connection, in seconds; the maximum is forever.
    var expiry: UInt32 = 0
    var will: Will?
    var clientID: [UInt8] = []
    /// The name of the client's user, which is empty without authentication.
    var user: [UInt8] = []
    /// The ID of that user if the cluster stores it.
    var storedUserID: UInt64?
    /// The name of the node that has the connection, or had the last one.
    var nodeName: [UInt8] = []
    /// Whether the session may have a consumer of its own.
    var hasConsumer = false
    /// The history to which the sequences refer.
    var history = History()
    /// Each message up to this sequence is either done, or listed in ``outgoing``.
    var sentThrough: UInt64 = 0
    var outgoing: [Outgoing] = []
    var incoming: [UInt16: Incoming] = [:]
    var subscriptions = SessionSubscriptions()

    /// Whether the session outlives its connection, so that its progress must be stored.
    var isPersistent: Bool { expiry > 0 }

    /// The end of the session, in Unix milliseconds.
    var expiresAt: UInt64 { expiry == .max ? .max : afterEnd(expiry) }

    /// The time at which the will is due, in Unix milliseconds.
    var willTime: UInt64 { will.map { min(afterEnd($0.delay), expiresAt) } ?? .max }

    /// The earliest time at which a node must act on the session, in Unix milliseconds.
    var dueTime: UInt64 { min(willTime, expiresAt) }

    /// A delay of 0 must be over on every node, whose clocks differ a little.
    private func afterEnd(_ seconds: UInt32) -> UInt64 {
        endedAt.map { seconds == 0 ? 0 : min($0, .max / 2) + 1_000 * UInt64(seconds) } ?? .max
    }

    /// Whether anything outside the record must be cleaned up when the session ends.
    var ownsConsumers: Bool { hasConsumer || subscriptions.hasShares }

    /// Forgets all that was known about the messages of another history.
    mutating func move(to new: History) {
        (history, sentThrough) = (new, 0)
        // The client would take a new message with one of these identifiers for a repetition.
        outgoing = outgoing.filter { $0.qos == .exactlyOnce }.map {
            Outgoing(packetID: $0.packetID, sequence: 0, qos: .exactlyOnce, isReceived: true)
        }
        incoming = incoming.mapValues { Incoming(number: $0.number) }
        for subscription in subscriptions.unordered { subscription.since = 0 }
    }

    // MARK: Encoding

    /// Encodes the record; one that is not persistent keeps only what its cleanup needs.
    func encode() -> [UInt8] {
        var bytes = [Self.version]
        for number in [id, holder?.node ?? 0, holder?.lease ?? 0, endedAt ?? 0] {
            bytes.appendInteger(number)
        }
        bytes.appendInteger(expiry)
        bytes.append(will == nil ? 0 : 1)
        if let will { Self.encode(will, into: &bytes) }
        for name in [clientID, user, nodeName] { bytes.appendBlob(name) }
        bytes.append(hasConsumer ? 1 : 0)
        bytes.appendInteger(UInt64.zero)
        bytes.appendInteger(sentThrough)
        bytes.appendInteger(UInt32(outgoing.count))
        for delivery in outgoing {
            bytes.appendInteger(delivery.packetID)
            bytes.appendInteger(delivery.sequence)
            bytes.append(delivery.qos.rawValue | (delivery.isReceived ? 4 : 0))
        }
        let publishes = isPersistent ? incoming.sorted { $0.key < $1.key } : []
        bytes.appendInteger(UInt32(publishes.count))
        for (packetID, publish) in publishes {
            bytes.appendInteger(packetID)
            bytes.appendInteger(publish.number)
            bytes.append(publish.isStored ? 1 : 0)
        }
        let kept = isPersistent ? subscriptions.all : subscriptions.shares
        bytes.appendInteger(UInt32(kept.count))
        for subscription in kept { Self.encode(subscription, into: &bytes) }
        bytes.appendInteger(history.stamp)
        will?.author.encode(into: &bytes)
        if let storedUserID { bytes.appendInteger(storedUserID) }
        return bytes
    }

    private static func encode(_ will: Will, into bytes: inout [UInt8]) {
        var headers = MessageHeaders()
        (headers.qos, headers.properties) = (will.publish.qos, will.publish.properties)
        headers.retainedSequence = will.publish.isRetained ? 0 : nil
        // The lifetime of a will starts only when it is published.
        headers.expiresAt = will.publish.properties.expiry.map { UInt64($0) }
        for part in [will.publish.topic, headers.block(), will.publish.payload] {
            bytes.appendBlob(part)
        }
        bytes.appendInteger(will.delay)
        bytes.appendInteger(will.number)
    }

    private static func encode(_ subscription: Subscription, into bytes: inout [UInt8]) {
        let request = subscription.request
        bytes.appendBlob(request.filter)
        let flags = [request.isNoLocal, request.keepsRetainFlag, subscription.owesRetained]
        bytes.append(flags.reduce(request.qos.rawValue) { $0 << 1 | ($1 ? 1 : 0) })
        bytes.appendInteger(request.identifier)
        bytes.appendInteger(subscription.since)
        subscription.share?.encode(into: &bytes)
    }

    // MARK: Decoding

    /// Decodes a record; `nil` if the payload is empty or invalid.
    ///
    /// With `onlyTimes`, it stops after the fields that ``dueTime`` and ``holder`` need.
    static func decode(_ payload: [UInt8], onlyTimes: Bool = false) -> SessionRecord? {
        payload.withUnsafeBytes { bytes in
            var (reader, record) = (ByteReader(bytes), SessionRecord())
            do {
                try record.readTimes(&reader)
                guard !onlyTimes else { return record }
                try record.readRest(&reader)
                // In backups of commit c7260db3, a record can end before the stamp and the author.
                if reader.remaining > 0 { record.history.stamp = try reader.integer() }
                if reader.remaining > 0, record.will != nil {
                    record.will?.author = try WillAuthor(&reader)
                }
                if reader.remaining > 0 { record.storedUserID = try reader.integer(UInt64.self) }
                return record
            } catch {
                return nil
            }
        }
    }

    private static func count(_ reader: inout ByteReader, most: Int) throws(CodecError) -> UInt32 {
        let count: UInt32 = try reader.integer()
        guard count <= most else { throw .invalid(field: "count", value: UInt64(count)) }
        return count
    }

    private static func blob(_ reader: inout ByteReader, most: Int) throws(CodecError) -> [UInt8] {
        Array(try reader.slice(Int(try count(&reader, most: most))))
    }

    private mutating func readTimes(_ reader: inout ByteReader) throws(CodecError) {
        let version: UInt8 = try reader.integer()
        guard version == Self.version else {
            throw .invalid(field: "version", value: UInt64(version))
        }
        id = try reader.integer()
        let found = Holder(node: try reader.integer(), lease: try reader.integer())
        holder = found.lease == 0 ? nil : found
        let end: UInt64 = try reader.integer()
        endedAt = end == 0 ? nil : end
        expiry = try reader.integer()
        guard try reader.integer(UInt8.self) == 1 else { return }
        var publish = Publish(topic: try reader.blob())
        let headers = try Self.blob(&reader, most: Self.limits.headerBytes).withUnsafeBytes {
            MessageHeaders($0, wantsProperties: true)
        }
        (publish.qos, publish.properties) = (headers.qos, headers.properties)
        publish.isRetained = headers.retainedSequence != nil
        publish.properties.expiry = headers.expiresAt.map { UInt32(clamping: $0) }
        publish.payload = try reader.blob()
        let delay: UInt32 = try reader.integer()
        let number: UInt64 = try reader.integer()
        will = Will(publish: publish, delay: delay, number: number, author: WillAuthor())
    }

    private mutating func readRest(_ reader: inout ByteReader) throws(CodecError) {
        clientID = try Self.blob(&reader, most: MQTTConnection.clientIDLengthMax)
        user = try Self.blob(&reader, most: Int(UInt16.max))
        nodeName = try Self.blob(&reader, most: Int(UInt16.max))
        hasConsumer = try reader.integer(UInt8.self) == 1
        _ = try reader.integer(UInt64.self)
        sentThrough = try reader.integer()
        for _ in 0..<(try Self.count(&reader, most: Int(UInt16.max))) {
            let (packetID, sequence, flags): (UInt16, UInt64, UInt8) = (
                try reader.integer(), try reader.integer(), try reader.integer()
            )
            let qos: QoS = flags & 2 == 0 ? .atLeastOnce : .exactlyOnce
            outgoing.append(
                Outgoing(
                    packetID: packetID,
                    sequence: sequence,
                    qos: qos,
                    isReceived: flags & 4 != 0
                )
            )
        }
        for _ in 0..<(try Self.count(&reader, most: Int(UInt16.max))) {
            let (packetID, number, flag): (UInt16, UInt64, UInt8) = (
                try reader.integer(), try reader.integer(), try reader.integer()
            )
            incoming[packetID] = Incoming(number: number, isStored: flag == 1)
        }
        var bytesLeft = Self.limits.filterBytes
        for _ in 0..<(try Self.count(&reader, most: Self.subscriptionsMax)) {
            var request = SubscriptionRequest(filter: try Self.blob(&reader, most: bytesLeft))
            bytesLeft -= request.filter.count
            let flags: UInt8 = try reader.integer()
            guard let filter = try? TopicFilter(request.filter), let qos = QoS(rawValue: flags >> 3)
            else {
                throw .invalid(field: "subscription", value: UInt64(flags))
            }
            (request.qos, request.isNoLocal, request.keepsRetainFlag) = (
                qos, flags & 4 != 0, flags & 2 != 0
            )
            request.identifier = try reader.integer(UInt32.self) & 0x0FFF_FFFF
            let subscription = Subscription(request, filter)
            (subscription.owesRetained, subscription.since) = (flags & 1 != 0, try reader.integer())
            if filter.share != nil { subscription.share = try UniqueID.decode(&reader) }
            subscriptions[request.filter] = subscription
        }
    }
}
