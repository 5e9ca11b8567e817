import Foundation
import WiberAdminClient
import WiberBase
import WiberManagementAPI
import WiberNodeClient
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
    private let order: TopicClient.Order?
    private let isWanted: (StoredMessage) -> Bool
    private let output: MessageOutput
    private var start: Start
    /// Where an ordered subscription resumes, because its sequences do not ascend.
    private var cursor: ReorderCursor?
    private var left: Int
    private var notice: String?
    /// When the subscription was lost; `nil` while it is active.
    private var lostAt: ContinuousClock.Instant?

    /// Only the messages for which `isWanted` is true are shown, and count toward `count`.
    ///
    /// `notice` is printed once the first node has confirmed the subscription. `order` is `nil`
    /// for sequence order.
    init(
        topic: String,
        servers: Servers,
        start: Start,
        order: TopicClient.Order?,
        count: Int,
        notice: String?,
        isWanted: @escaping (StoredMessage) -> Bool,
        output: MessageOutput
    ) {
        self.topic = topic
        self.servers = servers
        self.start = start
        self.order = order
        self.left = count
        self.notice = notice
        self.isWanted = isWanted
        self.output = output
    }

    /// Returns after `count` messages.
    mutating func run(on first: TopicClient) throws {
        var node = first
        while true {
            do {
                return try receive(from: node)
            } catch let error as ClientError {
                guard isTransient(error) else { throw error }
                if lostAt == nil { Terminal.printError("wiber: \(error) Reconnecting.") }
                lostAt = lostAt ?? .now
                node = try reconnect(after: error)
            }
        }
    }

    private func isTransient(_ error: ClientError) -> Bool {
        if case .closed = error { return true }
        // After an outage of all nodes, the first one that is back has no leader yet.
        return lostAt != nil && error.failure.code == .noLeader
    }

    private mutating func receive(from node: TopicClient) throws {
        try subscribe(on: node)
        if lostAt != nil { Terminal.printError("Reconnected to \(node.management.address).") }
        if let notice { Terminal.printError(notice) }
        (lostAt, notice) = (nil, nil)
        node.waitIndefinitely()
        defer { output.flush() }
        let isOrdered = order != nil
        while left > 0 {
            if !node.hasDelivery { output.flush() }
            switch try node.next(of: topic) {
            case .cursor(let text):
                cursor = ReorderCursor(text)
                guard cursor != nil else { throw ClientError.unexpected(text) }
            case .message(let message):
                if isWanted(message) {
                    output.add(message)
                    left -= 1
                }
                if !isOrdered { start = .at(message.sequence &+ 1) }
                cursor?.skip &+= 1
            }
        }
    }

    /// Starts the subscription, or resumes it after the last message.
    private mutating func subscribe(on node: TopicClient) throws {
        var order = order
        order?.cursor = cursor?.description
        switch start {
        case .at(let next): try node.subscribe(to: topic, from: next, order: order)
        case .new(let last):
            // A lagging replica reports a stale last sequence, so let the node choose the start. The
            // reported sequence is only used if this node fails before it sends a message.
            start = .at(last &+ 1)
            try node.subscribe(to: topic, from: nil, order: order)
        }
    }

    private func reconnect(after cause: ClientError) throws -> TopicClient {
        var failure = cause
        while let lostAt, ContinuousClock.now - lostAt < Self.reconnectTimeout {
            Thread.sleep(forTimeInterval: 0.3)
            do {
                return try TopicClient(servers: servers)
            } catch let error as ClientError {
                if error.isDenial { throw error }
                failure = error
            }
        }
        throw failure
    }
}
