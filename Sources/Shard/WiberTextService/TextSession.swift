import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberShardContext
import WiberTransport

/// The state of a connection that only the text protocol needs.
final class TextSession {
    /// A text-protocol client's position in a topic that it subscribes to.
    struct Subscription {
        let group: GroupID
        /// Identifies the subscription.
        ///
        /// Subscribing to the same topic again yields a new ID.
        let id: UInt64
        let format: SubscribeOptions.Format
        /// `nil` if messages are delivered in the order of the log.
        let reader: OrderedReader?
        /// The next message to read from the log.
        var next: Sequence
        /// The token of the disk read in progress; `nil` if there is none.
        var readToken: UInt64?

        /// The options that continue the subscription on another node.
        func resumption() -> SubscribeOptions {
            let order = reader?.update { $0.resumption(unread: next) }
            return SubscribeOptions(from: next, format: format, order: order)
        }
    }

    var scanner = LineScanner()
    /// The size of the `HISTORY` reply that is being assembled, in bytes.
    var historyBytes = 0

    var subscriptions: [Subscription] = []
    /// The topics of the subscriptions, including the proxied ones.
    var subscribedTopics: Set<GroupID> = []
    /// The token of the last disk read that was started for any of the subscriptions.
    var readToken: UInt64?

    /// The name in the last publish, cached with its slot to save a lookup.
    ///
    /// The cache is valid while `version` equals the group table's `topicsVersion`.
    var lastTopic: (name: [UInt8], slot: GroupSlot?, version: UInt64) = ([], nil, 0)
    /// The missing topic that was last published to, so that its creation is audited once.
    var lastCreatedTopic: [UInt8] = []

    /// Whether the client has closed its side of the connection.
    ///
    /// It still gets its replies.
    var hasInputEnded = false
    var isQuitting = false
}

extension Session {
    /// The state for the text protocol, which the first use creates.
    var text: TextSession {
        if let state = existingText { return state }
        let state = TextSession()
        adapterState = state
        return state
    }

    /// `nil` if the connection has never used the text protocol.
    var existingText: TextSession? { adapterState as? TextSession }

    /// Returns the last output for a client that is disconnected with an error.
    ///
    /// The error is left out while a request is unanswered. The client would take it for the reply,
    /// and conclude that a message was not stored.
    func lastOutput(_ code: ErrorCode, _ text: String) -> [UInt8] {
        channel.replies.drain(into: &out)
        guard channel.replies.requestCount == 0 else { return out }
        LineWriter.error(code, text, into: &out)
        return out
    }
}
