public import WiberBase
public import WiberConsumer

/// The internal IDs that identify dead and redriven messages, and their repeated copies.
///
/// They are stored beside the headers, so a client can neither set them nor pass them on.
///
///     dead.<topic>.<consumer>.<group>.<created>.<consumer's number>.<sequence>
///     redrive.<topic>.<consumer>.<letter's group>.<letter's sequence>.<letter's time>
///
/// If the message was itself a dead letter, that letter's ID follows after a space. It can
/// therefore still be redriven after it has come back. Names contain no dots or spaces.
///
/// Further lines list the message's ancestors (``Ancestor``).
public enum DeadLetterID {
    /// The message and the consumer that the ID of a letter names.
    public struct Death {
        /// The names of the topic and the consumer, with a dot between them.
        public let sender: ByteString
        /// The message's sequence in that topic.
        public let sequence: Sequence
        private let consumer: (created: UInt64, id: UInt64)

        /// Reads the ID of a message, or returns `nil` unless it was stored as a dead letter.
        public init?(_ body: MessageBody) {
            guard let (sender, numbers) = fields(of: body, after: "dead."), numbers.count == 4
            else { return nil }
            self.sender = sender
            consumer = (numbers[1], numbers[2])
            sequence = Sequence(numbers[3])
        }

        /// Returns whether the letter is from this consumer, and not from another of its name.
        public func isOf(_ definition: ConsumerDefinition) -> Bool {
            consumer == (definition.created.rawValue, definition.id)
        }
    }

    private static let separator = UInt8(ascii: " ")
    /// The length beyond which the IDs of earlier letters are left out, in bytes.
    private static let earlierLengthMax = 4_096
    private static let redriveStart = "redrive."

    /// Returns the ID for the copy of a dead message.
    ///
    /// A consumer's number may be reused after its deletion, but not with its time of creation.
    public static func letter(
        of message: Message,
        in group: GroupID,
        named topic: ByteString,
        _ consumer: ConsumerDefinition
    ) -> [UInt8] {
        let origin = "\(group.rawValue).\(consumer.created.rawValue).\(consumer.id)"
        let own = "\(letterStart(topic, consumer.configuration.name))\(origin).\(message.sequence)"
        var id = Array(own.utf8)
        if let earlier = letterID(of: message.body), earlier.count <= earlierLengthMax {
            id += [separator] + earlier
        }
        return id + Ancestor.lines(forCopyOf: message, in: group, named: topic)
    }

    /// Returns the ID with which a letter of the topic `group` goes back to a consumer.
    ///
    /// After a restore, another letter may have the same group and sequence, but not the same time.
    public static func redrive(
        of letter: Message,
        in group: GroupID,
        named letterTopic: ByteString,
        topic: ByteString,
        consumer: ByteString
    ) -> [UInt8] {
        let origin = "\(group.rawValue).\(letter.sequence).\(letter.time.rawValue)"
        var id = Array("\(redriveStart)\(topic).\(consumer).\(origin)".utf8)
        if let earlier = letterID(of: letter.body)?.drop(while: { $0 != separator }) {
            id += earlier.prefix(1 + earlierLengthMax)
        }
        return id + Ancestor.lines(forCopyOf: letter, in: group, named: letterTopic)
    }

    /// Returns whether a message is a dead letter of this consumer.
    public static func isLetter(
        _ body: MessageBody,
        topic: ByteString,
        consumer: ByteString
    ) -> Bool {
        letterID(of: body)?.starts(with: letterStart(topic, consumer).utf8) == true
    }

    /// Returns whether a message of `topic` was sent back to a consumer other than this one.
    public static func isRedrive(
        _ body: MessageBody,
        in topic: ByteString,
        forOtherThan consumer: ByteString
    ) -> Bool {
        guard let id = body.internalID else { return false }
        let start = "\(redriveStart)\(topic)."
        return id.starts(with: start.utf8) && !id.starts(with: "\(start)\(consumer).".utf8)
    }

    /// Returns the letter from which a redrive has made a message, if it has.
    public static func letter(
        redrivenAs body: MessageBody
    ) -> (sequence: Sequence, time: Timestamp)? {
        guard let numbers = fields(of: body, after: redriveStart)?.numbers, numbers.count == 3
        else { return nil }
        return (Sequence(numbers[1]), Timestamp(numbers[2]))
    }

    /// Splits a message's own ID into its two names and its numbers.
    private static func fields(
        of body: MessageBody,
        after start: String
    ) -> (names: ByteString, numbers: [UInt64])? {
        guard let id = firstLine(of: body), id.starts(with: start.utf8) else { return nil }
        let words = id.prefix { $0 != separator }.split(separator: UInt8(ascii: ".")).dropFirst()
        return (
            ByteString(bytes: Array(words.prefix(2).joined(separator: ".".utf8))),
            words.dropFirst(2).compactMap { UInt64(String(decoding: $0, as: UTF8.self)) }
        )
    }

    private static func letterStart(_ topic: ByteString, _ consumer: ByteString) -> String {
        "dead.\(topic).\(consumer)."
    }

    /// The ID that a message has as a dead letter, or `nil` if it is none.
    private static func letterID(of body: MessageBody) -> Slice<UnsafeRawBufferPointer>? {
        guard let id = firstLine(of: body) else { return nil }
        guard id.starts(with: redriveStart.utf8) else { return id }
        return id.firstIndex(of: separator).map { id[($0 + 1)...] }
    }

    private static func firstLine(of body: MessageBody) -> Slice<UnsafeRawBufferPointer>? {
        body.internalID?.prefix { $0 != Ancestor.separator }
    }
}
