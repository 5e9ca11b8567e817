public import WiberBase

/// A change to the subscriptions of a node's NATS clients.
///
/// A change with a queue group or an origin adds or removes workers, so it must be sent exactly once.
public struct InterestChange: Sendable, Equatable {
    /// The target size of a frame of changes, in bytes.
    public static let frameBytes = 256 << 10

    /// `true` to subscribe, `false` to unsubscribe.
    public var isWanted: Bool
    /// The account of the subscription.
    public var account: AccountName
    /// The subject as the client sent it, which may have wildcards.
    public var subject: [UInt8]
    /// The queue group; `nil` for a plain subscription.
    public var queue: [UInt8]?
    /// The cluster that has the subscribers, if they are beyond a leaf node connection.
    public var origin: LeafOrigin?
    /// The number of workers that come or go, which is 1 without an ``origin``.
    public var weight: UInt32 = 1

    /// Creates a change.
    public init(isWanted: Bool, subject: [UInt8], queue: [UInt8]?, in account: AccountName) {
        self.account = account
        self.isWanted = isWanted
        self.subject = subject
        self.queue = queue
    }

    /// The approximate encoded size, in bytes.
    public var encodedLength: Int {
        9 + account.encodedLength + subject.count + (queue?.count ?? 0)
            + (origin.map { $0.encodedLength + 4 } ?? 0)
    }

    func encode(into bytes: inout [UInt8]) {
        let flags: UInt8 = (isWanted ? 1 : 0) | (queue == nil ? 0 : 2) | (account.isGlobal ? 0 : 4)
        bytes.append(flags | (origin == nil ? 0 : 8))
        bytes.appendBlob(subject)
        if let queue { bytes.appendBlob(queue) }
        if !account.isGlobal { bytes.appendString(account) }
        guard let origin else { return }
        origin.encode(into: &bytes)
        bytes.appendInteger(weight)
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> InterestChange {
        let flags = try reader.integer(UInt8.self)
        guard flags < 16 else { throw .invalid(field: "flags", value: UInt64(flags)) }
        var change = InterestChange(
            isWanted: flags & 1 != 0,
            subject: try reader.blob(limit: NATSPublish.subjectMax),
            queue: flags & 2 != 0 ? try reader.blob(limit: NATSPublish.subjectMax) : nil,
            in: flags & 4 != 0 ? try AccountName.decode(&reader) : .global
        )
        guard flags & 8 != 0 else { return change }
        change.origin = try LeafOrigin(from: &reader)
        change.weight = try reader.integer(UInt32.self)
        return change
    }

    static func decodeAll(_ reader: inout ByteReader) throws(CodecError) -> [InterestChange] {
        let count = try reader.integer(UInt32.self)
        var changes: [InterestChange] = []
        for _ in 0..<count { changes.append(try decode(&reader)) }
        return changes
    }
}

/// A NATS message that is routed to another node's subscribers.
///
///     byte  size  field
///     0     1     flags     1 plain, 2 reply, 4 headers, 8 target, 16 hop, 32 account, 64 origin
///     1     4+n   account   length u32, bytes; left out for the global account
///     …     5+n   origin
///     …     4+n   subject    length u32, bytes
///     …     4+n   target
///     …     4+n   hop
///     …     4+n   reply
///     …     4+n   headers
///     …     4     queues    count u32, then each name as 4+n
///     …     4+n   payload
public struct RoutedMessage {
    /// The maximum number of queue groups; a message with more is sent in several parts.
    public static let queuesMax = 4_096
    /// The maximum total size of the queue group names, in bytes.
    public static let queueBytesMax = 512 << 10
    /// The maximum size of a JetStream response that contains no stored message, in bytes.
    public static let bodyBytesMax = 13 << 18
    /// The maximum size of ``hop``, in bytes.
    public static let hopBytesMax = 64

    /// The account whose subscribers get the message.
    public let account: AccountName
    /// The message as the client published it.
    public var message: NATSPublish
    /// The subject by which the message is routed, if that is not its own.
    public var target: UnsafeRawBufferPointer?
    /// The message's place in its trace, such as `2` or `2.1`; `nil` unless it is traced.
    public var hop: UnsafeRawBufferPointer?
    /// The cluster from which the message came over a leaf node connection.
    public var origin: LeafOrigin?
    /// The place of a job in a channel of the receiver, which then routes the message itself.
    public var position: ChannelPosition?
    /// Whether the receiver delivers the message to all its plain subscriptions.
    public var isPlain: Bool
    /// The queue groups in which the receiver delivers the message to one member.
    public var queues: [[UInt8]]

    /// Creates a routed message.
    public init(message: NATSPublish, in account: AccountName, isPlain: Bool, queues: [[UInt8]]) {
        self.account = account
        self.message = message
        self.isPlain = isPlain
        self.queues = queues
    }

    /// The approximate encoded size, in bytes.
    public var encodedLength: Int {
        queues.reduce(32) { $0 + 4 + $1.count } + message.subject.count + (target?.count ?? 0)
            + (message.reply?.count ?? 0) + (message.headers?.count ?? 0) + message.payload.count
            + (hop?.count ?? 0) + account.encodedLength + (origin?.encodedLength ?? 0)
            + (position == nil ? 0 : 24)
    }

    /// Appends the message to a frame's body.
    public func encode(into bytes: inout [UInt8]) {
        let flags: UInt8 =
            (isPlain ? 1 : 0) | (message.reply == nil ? 0 : 2) | (message.headers == nil ? 0 : 4)
        let isGlobal = account.isGlobal
        let routing: UInt8 =
            (target == nil ? 0 : 8) | (hop == nil ? 0 : 16) | (origin == nil ? 0 : 64)
        bytes.append(flags | routing | (isGlobal ? 0 : 32) | (position == nil ? 0 : 128))
        position?.encode(into: &bytes)
        if !isGlobal { bytes.appendString(account) }
        origin?.encode(into: &bytes)
        Self.append(message.subject, &bytes)
        if let target { Self.append(target, &bytes) }
        if let hop { Self.append(hop, &bytes) }
        if let reply = message.reply { Self.append(reply, &bytes) }
        if let headers = message.headers { Self.append(headers, &bytes) }
        bytes.appendInteger(UInt32(queues.count))
        for queue in queues { bytes.appendBlob(queue) }
        Self.append(message.payload, &bytes)
    }

    private static func append(_ part: UnsafeRawBufferPointer, _ bytes: inout [UInt8]) {
        bytes.appendInteger(UInt32(part.count))
        bytes.append(contentsOf: part)
    }

    /// Decodes the next message of a frame's body; the result borrows from that body.
    public static func decode(_ reader: inout ByteReader) throws(CodecError) -> RoutedMessage {
        let flags = try reader.integer(UInt8.self)
        let position = flags & 128 != 0 ? try ChannelPosition(from: &reader) : nil
        let account = flags & 32 != 0 ? try AccountName.decode(&reader) : .global
        let origin = flags & 64 != 0 ? try LeafOrigin(from: &reader) : nil
        let subject = try slice(&reader)
        let target = flags & 8 != 0 ? try slice(&reader) : nil
        let hop = flags & 16 != 0 ? try slice(&reader) : nil
        if let hop, hop.count > hopBytesMax {
            throw .invalid(field: "hop", value: UInt64(hop.count))
        }
        let reply = flags & 2 != 0 ? try slice(&reader) : nil
        let headers = flags & 4 != 0 ? try slice(&reader) : nil
        let count = try reader.integer(UInt32.self)
        guard count <= queuesMax else {
            throw .invalid(field: "queues", value: UInt64(count))
        }
        var queues: [[UInt8]] = []
        for _ in 0..<count { queues.append(try reader.blob(limit: NATSPublish.subjectMax)) }
        let message = NATSPublish(
            subject: subject,
            reply: reply,
            headers: headers,
            payload: try slice(&reader)
        )
        var routed = RoutedMessage(
            message: message,
            in: account,
            isPlain: flags & 1 != 0,
            queues: queues
        )
        (routed.target, routed.hop, routed.origin) = (target, hop, origin)
        routed.position = position
        return routed
    }

    private static func slice(
        _ reader: inout ByteReader
    ) throws(CodecError) -> UnsafeRawBufferPointer {
        try reader.slice(Int(try reader.integer(UInt32.self)))
    }
}

extension AccountName {
    fileprivate var encodedLength: Int { isGlobal ? 0 : 4 + utf8.count }
}
