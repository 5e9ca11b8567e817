import WiberBase
import WiberJSON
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
            let reply = try self.line.requestBytes(Self.history(topic, from, limit))
            didRead(reply.count)
            return try HistoryPage(bytes: reply).messages
        }
    }

    /// Reads a topic, and lets the node prepare the next page while the caller works on one.
    ///
    /// A node disconnects a client that leaves a reply unread, so the caller may block only in
    /// `betweenPages`.
    func pagesAhead(
        of topic: String,
        betweenPages: @escaping () throws -> Void
    ) -> HistoryReader.Pages {
        var following: UInt64?
        return { from, limit in
            let reply = try self.line.requestBytes(Self.history(topic, from, limit))
            try betweenPages()
            if let from, limit == HistoryReader.pageMax {
                // The start of the next page is predictable only where the topic has no gaps.
                let next = from &+ UInt64(limit)
                if from == following { try self.line.sendAhead(Self.history(topic, next, limit)) }
                following = next
            }
            return try HistoryPage(bytes: reply).messages
        }
    }

    private static func history(_ topic: String, _ from: UInt64?, _ limit: Int) -> String {
        "HISTORY \(topic) \(from?.description ?? "-") \(limit)"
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

    /// Whether ``next(of:)`` returns without waiting.
    package var hasDelivery: Bool { line.connection.hasLine }

    /// Waits for the next delivery of the subscription to `topic`.
    ///
    /// - Throws: ``ClientError``, also if the topic has been deleted.
    package func next(of topic: String) throws -> Delivery {
        try line.connection.withLine { line in
            try line.withUnsafeBytes(Self.message(in:)).map(Delivery.message)
                ?? Self.notice(String(decoding: line, as: UTF8.self), of: topic)
        }
    }

    /// Reads a line `MSG <topic> <sequence> <time> <JSON>`; `nil` for any other line.
    private static func message(in line: UnsafeRawBufferPointer) -> StoredMessage? {
        guard line.starts(withName: "MSG ") else { return nil }
        var start = 0
        for _ in 0..<4 {
            guard let space = ByteSearch.firstIndex(of: UInt8(ascii: " "), in: line, from: start)
            else { return nil }
            start = space + 1
        }
        var json = JSONReader(UnsafeRawBufferPointer(rebasing: line[start...]))
        return try? json.message()
    }

    private static func notice(_ text: String, of topic: String) throws -> Delivery {
        if text.hasPrefix("CURSOR "), let cursor = text.split(separator: " ").last {
            return .cursor(String(cursor))
        }
        if text.hasPrefix("ERR ") { throw ClientError(errorReply: text) }
        throw text.hasPrefix("INFO {\"topic_deleted\"")
            ? ClientError.failed(.noTopic, "Topic \(topic) was deleted.")
            : ClientError.unexpected(text)
    }
}
