import WiberBase
package import WiberManagementAPI

/// Publishing, reading and subscribing.
extension TopicClient {
    /// An addition to the text of a publish; the protocol has no command for both.
    package enum Attribute {
        /// A message ID for deduplication.
        case id(String)
        /// An event time, in RFC 3339 format or as nanoseconds since 1970.
        case eventTime(String)
    }

    /// Delivery in the order of event times.
    package struct Order: Sendable {
        /// How far event times may be out of order, in milliseconds.
        package let window: UInt64
        /// Whether late messages are left out.
        package let dropsLate: Bool
        /// The last ``Delivery/cursor(_:)`` of a subscription that is to be resumed.
        package var cursor: String?

        /// Creates the order of a new subscription.
        package init(window: UInt64, dropsLate: Bool = false) {
            (self.window, self.dropsLate) = (window, dropsLate)
        }
    }

    /// One line that a subscription receives.
    package enum Delivery {
        case message(StoredMessage)
        /// The position of an ordered subscription (docs/reference/text-protocol.md).
        case cursor(String)
    }

    /// Stores one line of text, and returns once a majority of the replicas has it.
    ///
    /// - Throws: ``ClientError``. After a timeout or a lost connection, it may have been stored.
    @discardableResult
    package func publish(
        _ text: String,
        to topic: String,
        with attribute: Attribute? = nil
    ) throws -> (sequence: UInt64, isDuplicate: Bool) {
        let command =
            switch attribute {
            case .id(let id): "PUBID \(topic) \(id)"
            case .eventTime(let time): "PUBAT \(topic) \(time)"
            case nil: "PUB \(topic)"
            }
        let answer = try line.request("\(command) \(text)")
        let words = answer.split(separator: " ")
        guard let sequence = words.first.flatMap({ UInt64($0) }) else {
            throw ClientError.unexpected(answer)
        }
        return (sequence, words.count > 1)
    }

    /// Reads a topic, and passes the size of each reply in bytes to `didRead`.
    package func pages(
        of topic: String,
        didRead: @escaping (Int) -> Void = { _ in }
    ) -> HistoryReader.Pages {
        { from, limit in
            let reply = try self.line.request(
                "HISTORY \(topic) \(from?.description ?? "-") \(limit)"
            )
            didRead(reply.utf8.count)
            return try HistoryPage(json: reply).messages
        }
    }

    /// Subscribes to a topic from a sequence on, or to its new messages if that is `nil`.
    package func subscribe(to topic: String, from: UInt64?, order: Order? = nil) throws {
        var words = ["SUB", topic]
        if let from, order?.cursor == nil { words.append("\(from)") }
        if let order {
            words += ["ORDER", "\(order.window)ms"] + (order.dropsLate ? ["DROP"] : [])
            words += ["CURSOR", order.cursor ?? "-"]
        }
        _ = try line.request((words + ["JSON"]).joined(separator: " "))
    }

    /// Lets ``next(of:)`` wait for as long as the topic is quiet.
    package func waitIndefinitely() { line.connection.timeout = 0 }

    /// Waits for the next delivery of the subscription to `topic`.
    ///
    /// - Throws: ``ClientError``, also if the topic has been deleted.
    package func next(of topic: String) throws -> Delivery {
        let text = try line.connection.line()
        if let message = MessageLine(text) {
            return .message(try StoredMessage(json: message.text))
        }
        if text.hasPrefix("CURSOR "), let cursor = text.split(separator: " ").last {
            return .cursor(String(cursor))
        }
        if text.hasPrefix("ERR ") { throw ClientError(errorReply: text) }
        throw text.hasPrefix("INFO {\"topic_deleted\"")
            ? ClientError.failed(.noTopic, "Topic \(topic) was deleted.")
            : ClientError.unexpected(text)
    }
}
