/// The body that pauses a consumer.
package struct PauseRequest: RequestDocument {
    package static let example = #"{"until":"15m"}"#

    /// A duration or a time; without it, the pause lasts until the consumer is resumed.
    package let until: String?
}

/// The body that resets a consumer, which has exactly one field.
package struct ResetRequest: RequestDocument {
    package static let example = #"{"sequence":1000}"#

    package let sequence: UInt64?
    /// An age such as `1h`, or an RFC 3339 time.
    package let time: String?
    /// `first` or `end`.
    package let position: String?
}

/// The position to which a consumer is reset, and the effect of that.
package struct ResetPlan: Document {
    package let sequence: UInt64
    package let summary: String
    /// The first and the last sequence that the consumer gives up.
    package var skipped: [UInt64]?
    /// The first and the last sequence that the consumer delivers again.
    package var repeated: [UInt64]?

    package init(sequence: UInt64, summary: String) {
        self.sequence = sequence
        self.summary = summary
    }
}

/// The dead letters to send back; without fields, all of them.
package struct RedriveSelection: RequestDocument {
    package static let example = #"{"count":10,"subject":"orders.eu.>"}"#

    package let count: UInt64?
    /// The sequence of one message in the dead-letter topic.
    package let seq: UInt64?
    package let subject: String?
    /// The position that the last reply has given.
    package let nextSeq, beforeSeq: UInt64?
}

/// The progress of a redrive.
package struct RedriveResult: Document {
    package let redriven, skipped: UInt64
    /// Present if letters remain, which another request with both sequences sends back.
    package var nextSeq: UInt64?
    package var beforeSeq: UInt64?

    package init(redriven: UInt64, skipped: UInt64) {
        self.redriven = redriven
        self.skipped = skipped
    }
}

/// The body that gives up on a message.
package struct TerminateRequest: RequestDocument {
    package static let example = #"{"reason":"invalid order"}"#

    package let reason: String?
}
