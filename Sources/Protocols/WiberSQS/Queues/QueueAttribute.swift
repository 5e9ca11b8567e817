package import WiberAppProtocol
import WiberBase

/// An attribute of a queue in SQS.
package enum QueueAttribute: String, CaseIterable, Sendable {
    case arn = "QueueArn"
    case visibleCount = "ApproximateNumberOfMessages"
    case invisibleCount = "ApproximateNumberOfMessagesNotVisible"
    case delayedCount = "ApproximateNumberOfMessagesDelayed"
    case created = "CreatedTimestamp"
    case modified = "LastModifiedTimestamp"
    case visibilityTimeout = "VisibilityTimeout"
    case messageSizeMax = "MaximumMessageSize"
    case retention = "MessageRetentionPeriod"
    case delay = "DelaySeconds"
    case pollWait = "ReceiveMessageWaitTimeSeconds"
    case isFIFO = "FifoQueue"
    case deduplicatesContent = "ContentBasedDeduplication"
    case deduplicationScope = "DeduplicationScope"
    case throughputLimit = "FifoThroughputLimit"
    case redrivePolicy = "RedrivePolicy"
    case redriveAllowPolicy = "RedriveAllowPolicy"
    case policy = "Policy"
    case keyID = "KmsMasterKeyId"
    case keyReuse = "KmsDataKeyReusePeriodSeconds"
    case isEncrypted = "SqsManagedSseEnabled"

    /// The seconds that `VisibilityTimeout` can have, for a queue or for a message.
    package static let visibilityRange: ClosedRange<UInt64> = 0...43_200
    /// The seconds that `DelaySeconds` can have, which exceed SQS's 900.
    package static let delayRange = 0...UInt64(Int32.max)
    /// The seconds for which a receive can wait.
    package static let waitRange: ClosedRange<UInt64> = 0...20
    /// The seconds that `MessageRetentionPeriod` can have.
    package static let retentionRange: ClosedRange<UInt64> = 60...1_209_600

    /// Reads a name.
    ///
    /// - Throws: `InvalidAttributeName`.
    package init(name: [UInt8]) throws(Problem) {
        guard let attribute = QueueAttribute(rawValue: name[...].shown) else {
            throw Problem(.invalidAttributeName, "A queue has no attribute '\(name[...].shown)'.")
        }
        self = attribute
    }

    /// Whether the attribute is a number of messages.
    package var isCount: Bool { [.visibleCount, .invisibleCount, .delayedCount].contains(self) }
}

/// The attributes that a request gives a queue, and the queue's settings for them.
package struct QueueChanges: Sendable {
    /// Texts by the names that `wiber queue edit` has.
    package typealias Settings = [String: String]

    /// The settings of a new queue that differ from Wiber's defaults.
    package static let standard: Settings = [
        "key": "subject:2", "ids": "uuid", "key_in_flight": "unlimited", "max_running": "120000",
        "attempts": "none", "retry": "0s", "ack_wait": "30s", "expire_after": "96h",
    ]

    package private(set) var settings: Settings = [:]
    /// The values as the queue will report them, without those that every queue has.
    package private(set) var values: [(attribute: QueueAttribute, text: String)] = []

    /// Checks the parameter `Attributes`.
    ///
    /// - Throws: An error of SQS for an invalid attribute, and for one that Wiber does not offer.
    package init(_ attributes: Record) throws(Problem) {
        for entry in attributes.entries {
            try set(try QueueAttribute(name: entry.name.utf8), to: entry.value.bytes ?? [])
        }
    }

    /// All settings with which a queue is created.
    package var settingsOfNewQueue: Settings { Self.standard.merging(settings) { $1 } }

    private mutating func set(_ attribute: QueueAttribute, to text: [UInt8]) throws(Problem) {
        func number(_ setting: String, _ range: ClosedRange<UInt64>, unit: String) throws(Problem) {
            guard let number = text[...].decimal, range.contains(number) else {
                throw attribute.refusal(
                    "use a number from \(range.lowerBound) to \(range.upperBound)"
                )
            }
            settings[setting] = "\(number)\(unit)"
            values.append((attribute, "\(number)"))
        }
        let isOff = text.isEmpty || text[...].isSpelling(of: "false")
        switch attribute {
        case .visibilityTimeout: try number("ack_wait", QueueAttribute.visibilityRange, unit: "s")
        case .delay: try number("delay", QueueAttribute.delayRange, unit: "s")
        case .pollWait: try number("poll_wait", QueueAttribute.waitRange, unit: "s")
        case .retention: try number("expire_after", QueueAttribute.retentionRange, unit: "s")
        case .messageSizeMax:
            try number("max_message_size", 1_024...UInt64(NewMessage.bytesMax), unit: "")
        case .arn, .visibleCount, .invisibleCount, .delayedCount, .created, .modified:
            throw Problem(
                .invalidAttributeName,
                "The attribute \(attribute.rawValue) is read-only."
            )
        case .policy:
            guard !text.isEmpty else { return }
            throw attribute.refusal("Wiber has no policies. Give each user its permissions instead")
        case .keyID, .keyReuse, .isEncrypted:
            guard attribute == .isEncrypted ? !isOff : !text.isEmpty else { return }
            throw attribute.refusal("Wiber does not encrypt queues. Encrypt the volume instead")
        case .isFIFO:
            guard !isOff else { return }
            throw attribute.refusal(
                "FIFO queues are not available. For order within each group, create the queue"
                    + " with `wiber queue add NAME --sqs --ordered`"
            )
        case .deduplicatesContent, .deduplicationScope, .throughputLimit:
            let text = "Only a FIFO queue has the attribute \(attribute.rawValue)."
            throw Problem(.invalidAttributeName, text)
        case .redrivePolicy:
            settings.merge(RedrivePolicy.settings(of: try RedrivePolicy(text))) { $1 }
            values.append((attribute, String(decoding: text, as: UTF8.self)))
        case .redriveAllowPolicy:
            settings["dead_sources"] = try RedriveAllowPolicy(text).setting
            values.append((attribute, String(decoding: text, as: UTF8.self)))
        }
    }
}

extension QueueAttribute {
    fileprivate func refusal(_ reason: String) -> Problem {
        Problem(.invalidAttributeValue, "Invalid \(rawValue): \(reason).")
    }
}
