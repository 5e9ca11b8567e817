public import WiberBase
public import WiberConsumer

/// The message IDs that let a topic recognize a repeated copy of a dead or redriven message.
///
/// They are stored beside the headers, so a client that forwards a message does not pass them on.
public enum DeadLetterID {
    /// Returns the ID for the copy of a dead message.
    ///
    /// A consumer's number may be reused after its deletion, but not with its time of creation.
    public static func letter(
        of sequence: Sequence,
        in group: GroupID,
        _ consumer: ConsumerDefinition
    ) -> [UInt8] {
        let origin = "\(group.rawValue).\(consumer.created.rawValue).\(consumer.id).\(sequence)"
        return Array("\(MessageBody.internalIDPrefix)dead.\(origin)".utf8)
    }

    /// Returns the ID with which the letter at `sequence` of `group` goes back to a consumer.
    public static func redrive(
        of sequence: Sequence,
        in group: GroupID,
        topic: ByteString,
        consumer: ByteString
    ) -> [UInt8] {
        Array("\(redrivePrefix(topic))\(consumer).\(group.rawValue).\(sequence)".utf8)
    }

    /// Returns whether a message of `topic` was sent back to a consumer other than this one.
    public static func isRedrive(
        _ body: MessageBody,
        in topic: ByteString,
        forOtherThan consumer: ByteString
    ) -> Bool {
        guard let id = body.internalID else { return false }
        let prefix = redrivePrefix(topic)
        return id.starts(with: prefix.utf8) && !id.starts(with: "\(prefix)\(consumer).".utf8)
    }

    /// Names contain no dots.
    private static func redrivePrefix(_ topic: ByteString) -> String {
        "\(MessageBody.internalIDPrefix)redrive.\(topic)."
    }
}
