/// A message to publish, with either `data` or `data_base64`.
package struct OutgoingMessage: RequestDocument {
    package static let example = #"{"subject":"orders.eu","data":"hello","headers":{"A":["b"]}}"#

    package let subject, data, dataBase64: String?
    package let headers: [String: [String]]?
}

/// The acknowledgement of a stored message.
package struct StoreReceipt: Document {
    package let sequence: UInt64
    package let duplicate: Bool

    package init(sequence: UInt64, duplicate: Bool) {
        self.sequence = sequence
        self.duplicate = duplicate
    }
}

/// Some messages of a topic, oldest first, and the sequences that were searched for them.
package struct MessagePage: Document {
    package let messages: [StoredMessage]
    package let scannedFrom: UInt64
    package let scannedTo: UInt64

    package init(messages: [StoredMessage], scannedFrom: UInt64, scannedTo: UInt64) {
        self.messages = messages
        self.scannedFrom = scannedFrom
        self.scannedTo = scannedTo
    }
}

/// The result of deleting a message.
package struct MessageDeletion: Document {
    private var status = "done"
    /// `true` if the replicas are erasing its bytes, and otherwise `nil`.
    package let erasing: Bool?
    /// The copies that the erasure may not have reached, and how to erase them.
    package let warning: String?

    package init(erasing: Bool? = nil, warning: String? = nil) {
        self.erasing = erasing
        self.warning = warning
    }
}

/// Some of the gaps in a topic.
package struct RemovedPage: Document {
    /// The first and the last sequence of each gap.
    package let removed: [[UInt64]]
    /// The start of the next page, if there is one.
    package let next: UInt64?
}

/// A message that a search has found.
package struct SearchMatch: Document {
    /// A part of a message.
    package enum Part: String, NamedCases { case payload, header }

    package var sequence: UInt64 = 0
    package var time = ""
    package var subject = ""
    package var size = 0
    package var foundIn = Part.payload
    package var before = ""
    package var match = ""
    package var after = ""

    package init() {}
}

/// The matches of one step of a search.
package struct SearchPage: Document {
    package var matches: [SearchMatch] = []
    package var scannedMessages = 0
    package var scannedFrom: UInt64 = 0
    package var scannedTo: UInt64 = 0
    /// The number of sequences that are not searched yet.
    package var remaining: UInt64 = 0
    /// `nil` at the end of the search.
    package var cursor: String?

    package init() {}
}

/// A message that waits for its due time.
package struct DelayedEntry: Document {
    package var id: UInt64 = 0
    package var subject = ""
    package var due = ""
    package var size = 0
    /// The start of the payload, as text if it is UTF-8, and otherwise in Base64.
    package var data, dataBase64: String?

    package init() {}
}

/// Some of a topic's delayed messages.
package struct DelayedPage: Document {
    package let messages: [DelayedEntry]
    package let total: UInt64
    /// The first ID of the next page, if there is one.
    package let next: UInt64?

    package init(messages: [DelayedEntry], total: UInt64, next: UInt64? = nil) {
        self.messages = messages
        self.total = total
        self.next = next
    }
}

/// The new due time of a delayed message or of a job.
package struct DelayChange: RequestDocument {
    package static let example = #"{"delay":"90s"}"#

    /// A duration from now, or an RFC 3339 time.
    package let delay: String
}

/// The ID of a delayed message that was canceled or rescheduled.
package struct DelayReceipt: Document {
    package let id: UInt64

    package init(id: UInt64) { self.id = id }
}

/// A core NATS message.
package struct LiveMessage: Document {
    package var subject = ""
    package var replyTo: String?
    package var status: Int?
    package var headers: [String: [String]]?
    package var size = 0
    /// The first 64 KiB of the payload, as text if it is UTF-8, and otherwise in Base64.
    package var data, dataBase64: String?

    package init() {}
}

/// The result of a core NATS request.
package struct RequestResult: Document {
    /// The way in which the request ended.
    package enum Outcome: String, NamedCases {
        case reply, timeout
        case noResponders = "no_responders"
    }

    package let outcome: Outcome
    package let elapsedMs: Double
    package let reply: LiveMessage?

    package init(outcome: Outcome, elapsedMs: Double, reply: LiveMessage? = nil) {
        self.outcome = outcome
        self.elapsedMs = elapsedMs
        self.reply = reply
    }
}
