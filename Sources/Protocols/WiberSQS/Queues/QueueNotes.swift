package import WiberAppProtocol
package import WiberBase

/// The facts of SQS that have no effect on jobs, which a queue keeps in its topic's metadata.
package struct QueueNotes: Sendable {
    private static let tagStart: ByteString = "sqs.tag."
    private static let modifiedKey: ByteString = "sqs.state.modified"
    private static let timeoutKey: ByteString = JobQueue.sqsOriginKey
    private static let tagsMax = 50

    package private(set) var metadata: [ByteString: ByteString]

    package init(_ metadata: [ByteString: ByteString]) { self.metadata = metadata }

    /// The time of the last change of an attribute, in seconds since 1970.
    package var modified: UInt64? {
        get { metadata[Self.modifiedKey]?.utf8[...].decimal }
        set { metadata[Self.modifiedKey] = newValue.map { "\($0)" } }
    }

    /// The `ack_wait` that `CreateQueue` has asked for; `nil` for a queue of another origin.
    ///
    /// The topic and the consumer are in different logs. With this note, the topic alone determines
    /// the consumer, so any later request can finish a creation that was interrupted.
    package var firstAckWait: String? {
        get { metadata[Self.timeoutKey]?.text }
        set { metadata[Self.timeoutKey] = newValue.map { ByteString($0) } }
    }

    /// The settings from which a missing consumer follows, if `CreateQueue` has made the topic.
    package static func firstSettings(of topic: TopicConfiguration) -> QueueChanges.Settings? {
        let notes = QueueNotes(topic.stream.metadata)
        guard let ackWait = notes.firstAckWait else { return nil }
        var settings =
            topic.stream.queue?.isFIFO == true ? QueueChanges.fifo : QueueChanges.standard
        settings["ack_wait"] = ackWait
        let policy = try? RedrivePolicy(Array(notes.text(of: .redrivePolicy)?.utf8 ?? "".utf8))
        return settings.merging(RedrivePolicy.settings(of: policy)) { $1 }
    }

    /// Returns a redrive policy as it was last set, which Terraform compares with its own text.
    package func text(of policy: QueueAttribute) -> String? { metadata[Self.key(of: policy)]?.text }

    /// Whether a client has asked for `SqsManagedSseEnabled`, which encrypts nothing by itself.
    package var wantsEncryption: Bool { text(of: .isEncrypted) != nil }

    /// Keeps the texts of the redrive policies among some changes, and the wish for encryption.
    package mutating func keep(_ changes: QueueChanges) {
        if let isEncrypted = changes.isEncrypted {
            metadata[Self.key(of: .isEncrypted)] = isEncrypted ? "true" : nil
        }
        for (attribute, text) in changes.values
        where attribute == .redrivePolicy || attribute == .redriveAllowPolicy {
            metadata[Self.key(of: attribute)] = text.isEmpty ? nil : ByteString(text)
        }
    }

    private static func key(of policy: QueueAttribute) -> ByteString {
        "sqs.state.\(policy.rawValue)"
    }

    /// The tags, sorted by their keys.
    package var tags: Record {
        var tags: Record = [:]
        for (key, value) in metadata.sorted(by: { $0.key < $1.key })
        where key.starts(with: Self.tagStart) {
            tags.add(ByteString(bytes: key.utf8.dropFirst(Self.tagStart.utf8.count)), .text(value))
        }
        return tags
    }

    /// Adds or replaces tags.
    ///
    /// - Throws: `InvalidParameterValue` for an invalid tag, or if the queue would have too many.
    package mutating func add(tags new: Record) throws(Problem) {
        for tag in new.entries {
            let value = tag.value.bytes ?? []
            guard Self.isTagText(tag.name.utf8, length: 1...128),
                !tag.name.utf8[...].starts(withSpellingOf: "aws:"),
                Self.isTagText(value, length: 0...256)
            else {
                throw .invalid(
                    "Invalid tag '\(tag.name.utf8[...].shown)': use a key of 1 to 128 characters"
                        + " that does not start with aws:, and a value of up to 256."
                )
            }
            metadata[Self.key(ofTag: tag.name.utf8)] = ByteString(bytes: value)
        }
        guard tags.entries.count <= Self.tagsMax else {
            throw .invalid("A queue has at most \(Self.tagsMax) tags. Remove some first.")
        }
    }

    package mutating func remove(tag key: [UInt8]) { metadata[Self.key(ofTag: key)] = nil }

    private static func key(ofTag name: [UInt8]) -> ByteString {
        ByteString(bytes: tagStart.utf8 + name)
    }

    private static func isTagText(_ text: [UInt8], length: ClosedRange<Int>) -> Bool {
        text.count <= 4 * length.upperBound && XMLText.isValid(text)
            && length.contains(text.count { $0 & 0xc0 != 0x80 })
    }
}
