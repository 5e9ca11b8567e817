import Foundation
import WiberAdminClient
import WiberTerminal
import WiberTime

/// A subscription to a topic that resumes on another node when its connection is lost.
struct TopicSubscription {
    /// Where the subscription starts.
    enum Start {
        case at(UInt64)
        /// At the first new message. `after` is the last sequence that the first node reported.
        case new(after: UInt64)
    }

    /// How long the subscription tries to reconnect.
    private static let reconnectTimeout = Duration.seconds(30)

    private let topic: String
    private let servers: Servers
    private let order: String?
    private let show: (StoredMessage) -> Bool
    private var start: Start
    /// Where an ordered subscription resumes, because its sequences do not ascend.
    private var cursor: ReorderCursor?
    private var left: Int
    private var notice: String?
    /// When the subscription was lost; `nil` while it is active.
    private var lostAt: ContinuousClock.Instant?

    /// `show` returns whether a message counts toward `count`.
    ///
    /// `notice` is printed once the first node has confirmed the subscription. `order` is the
    /// `ORDER` clause of `SUB`, or `nil` for sequence order.
    init(
        topic: String,
        servers: Servers,
        start: Start,
        order: String?,
        count: Int,
        notice: String?,
        show: @escaping (StoredMessage) -> Bool
    ) {
        self.topic = topic
        self.servers = servers
        self.start = start
        self.order = order
        self.left = count
        self.notice = notice
        self.show = show
    }

    /// Returns after `count` messages.
    mutating func run(on first: LineClient) throws {
        var line = first
        while true {
            do {
                return try receive(from: line)
            } catch let error as ClientError {
                guard isTransient(error) else { throw error }
                if lostAt == nil { Terminal.printError("wiber: \(error) Reconnecting.") }
                lostAt = lostAt ?? .now
                line = try reconnect(after: error)
            }
        }
    }

    private func isTransient(_ error: ClientError) -> Bool {
        if case .closed = error { return true }
        // After an outage of all nodes, the first one that is back has no leader yet.
        return lostAt != nil && error.code == "NO_LEADER"
    }

    private mutating func receive(from line: LineClient) throws {
        _ = try line.request(nextRequest())
        if lostAt != nil { Terminal.printError("Reconnected to \(line.connection.address).") }
        if let notice { Terminal.printError(notice) }
        (lostAt, notice) = (nil, nil)
        line.connection.timeout = 0
        while left > 0 {
            let text = try line.connection.line()
            if text.hasPrefix("CURSOR ") {
                cursor = text.split(separator: " ").last.flatMap { ReorderCursor(String($0)) }
                guard cursor != nil else { throw ClientError.unexpected(text) }
                continue
            }
            if text.hasPrefix("ERR ") { throw ClientError.refused(text) }
            guard let message = MessageLine(text) else {
                throw text.hasPrefix("INFO {\"topic_deleted\"")
                    ? ClientError.refused("Topic \(topic) was deleted.")
                    : ClientError.unexpected(text)
            }
            if show(try StoredMessage(json: message.text)) { left -= 1 }
            if order == nil { start = .at(message.sequence &+ 1) }
            cursor?.skip &+= 1
        }
    }

    /// The `SUB` that starts the subscription, or resumes it after the last message.
    private mutating func nextRequest() -> String {
        if let order, let cursor { return "SUB \(topic) \(order) CURSOR \(cursor) JSON" }
        let options = order.map { "\($0) CURSOR - JSON" } ?? "JSON"
        switch start {
        case .at(let next): return "SUB \(topic) \(next) \(options)"
        case .new(let last):
            // A lagging replica reports a stale last sequence, so let SUB choose the start. The
            // reported sequence is only used if this node fails before it sends a message.
            start = .at(last &+ 1)
            return "SUB \(topic) \(options)"
        }
    }

    private func reconnect(after cause: ClientError) throws -> LineClient {
        var failure = cause
        while let lostAt, ContinuousClock.now - lostAt < Self.reconnectTimeout {
            Thread.sleep(forTimeInterval: 0.3)
            do {
                return try LineClient(servers: servers)
            } catch let error as ClientError {
                if error.isDenial { throw error }
                failure = error
            }
        }
        throw failure
    }
}
