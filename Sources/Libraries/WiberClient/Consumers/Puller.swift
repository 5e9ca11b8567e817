import Logging
import Synchronization

/// Sends a consumer's pull requests, one at a time, and interprets what comes back.
///
/// Every request expires after a few seconds, and the server reports that. Silence therefore shows
/// that a request was lost, without the need for heartbeats.
final class Puller {
    enum Event {
        case message(TopicMessage)
        /// The request has ended; `hasLoss` says that the server sent more than has arrived.
        case ended(hasLoss: Bool)
        /// The request has failed, and its messages may be lost.
        case failed(WiberError)
    }

    /// The worker's choices for all its requests.
    struct Options {
        var priority = Consumer.Priority()
        var lease: Duration?
        var id: String?
    }

    private struct Pull {
        let replyTo: String
        let count: Int
        let bytes: Int?
        let started = ContinuousClock.now
        let expiry: Duration
        var receivedCount = 0
        var receivedBytes = 0
        var ignoredCount = 0
        /// The reason why the request could not be sent.
        var failure: WiberError?

        var waits: Bool { expiry >= .milliseconds(1) }

        /// Counts a message, and returns whether the request has reached one of its limits.
        mutating func receive(size: Int) -> Bool {
            receivedCount += 1
            receivedBytes += size
            return receivedCount >= count || receivedBytes >= bytes ?? .max
        }
    }

    /// How long after a request's expiry the client still waits for the server.
    static let grace = Duration.seconds(2)
    static let expiryMax = Duration.seconds(3)
    private static let bytesMax = 8 << 20
    private static let countMax = 65_536
    private static let ignoredMax = 1_000

    private let consumer: Consumer
    private let subject: String
    private let group: String?
    var options: Options
    private var replyPrefix: String
    private var inbox: Interest
    private var pull: Pull?
    private var pullCount = 0
    private var backoff = Backoff()
    /// Whether the next message alone exceeds the bytes of a request.
    private var isNextLarge = false

    /// Whether the last request ended at a limit of its own, although there may be more messages.
    private(set) var wasLimited = false

    init(_ consumer: Consumer, _ options: Options) throws {
        // Another NATS server would ignore these fields.
        if options.lease != nil { try consumer.requireQueue(for: "A lease") }
        if let id = options.id {
            try consumer.requireQueue(for: "A pull with an ID")
            guard !id.isEmpty else { throw WiberError(.invalidArgument, "The pull's ID is empty.") }
        }
        let jetStream = consumer.topic.jetStream
        self.consumer = consumer
        self.options = options
        subject = try jetStream.subject(for: "CONSUMER.MSG.NEXT.\(consumer.path)")
        group = options.priority.group ?? consumer.configuration.priorityGroups.first
        (replyPrefix, inbox) = try Self.makeInbox(of: jetStream.client, for: subject)
    }

    /// Ignores all that still arrives for the earlier requests.
    func changeInbox() throws {
        (replyPrefix, inbox) = try Self.makeInbox(of: consumer.topic.jetStream.client, for: subject)
    }

    private static func makeInbox(
        of client: WiberClient,
        for subject: String
    ) throws -> (prefix: String, inbox: Interest) {
        let prefix = client.makeInbox() + "."
        return (prefix, try Interest(prefix + "*", of: client) { $0.hasSameBytes(as: subject) })
    }

    /// Whether a request is open, so that ``next()`` has something to wait for.
    var isPulling: Bool { pull != nil }

    var isConnected: Bool { consumer.connection.isConnected }

    /// Sends a request within the consumer's limits; it does not wait if `expiry` is not positive.
    func start(count: Int, expiry: Duration) async {
        let limits = consumer.configuration.fields
        // A shorter limit is invalid, and would turn every request into one that does not wait.
        let longest = limits["max_expires"].duration.flatMap { $0 < .milliseconds(1) ? nil : $0 }
        pullCount += 1
        var pull = Pull(
            replyTo: replyPrefix + String(pullCount),
            count: isNextLarge ? 1 : min(count, Self.countMax, limits["max_batch"].limit ?? .max),
            bytes: isNextLarge || count == 1
                ? nil : min(Self.bytesMax, limits["max_bytes"].limit ?? .max),
            expiry: max(.zero, min(expiry, Self.expiryMax, longest ?? expiry))
        )
        (isNextLarge, wasLimited) = (false, false)
        let priority = options.priority
        let request: JSON = [
            "batch": JSON(pull.count), "max_bytes": JSON(pull.bytes), "group": JSON(group),
            "expires": JSON(pull.waits ? pull.expiry : nil), "no_wait": JSON(!pull.waits),
            "id": JSON(consumer.shared.pins.withLock { $0[group ?? ""] }),
            "priority": JSON(priority.level), "min_pending": JSON(priority.minPending),
            "min_ack_pending": JSON(priority.minAckPending),
            "wiber_lease": JSON(options.lease.map { max(.zero, $0) }), "wiber_id": JSON(options.id),
        ]
        do {
            let (connection, message) = (
                consumer.connection, try Outgoing(subject, request.payload())
            )
            let epoch = try await connection.waitUntilWritable(until: .now + Self.grace)
            if try !connection.send(message, replyTo: pull.replyTo, during: epoch) {
                pull.failure = Self.reconnecting
            }
        } catch {
            pull.failure = error as? WiberError
        }
        self.pull = pull
    }

    /// Returns the next event of the open request, if it has already happened.
    func poll() -> Event? {
        do {
            while pull != nil, let item = try inbox.mailbox.poll() {
                if let event = try handle(item) { return event }
            }
            return nil
        } catch {
            return fail(error)
        }
    }

    /// Waits for the next event of the open request.
    func next() async -> Event {
        do {
            while let pull {
                if let failure = pull.failure { throw failure }
                let deadline = pull.started + pull.expiry + Self.grace
                guard let item = try await inbox.mailbox.next(until: deadline) else { break }
                if let event = try handle(item) { return event }
            }
            // A server need not answer a request without expiry while too many acks are pending.
            guard pull?.waits == false else {
                throw WiberError(.timeout, "Consumer \(consumer.name) does not answer.")
            }
            pull = nil
            return .ended(hasLoss: false)
        } catch {
            return fail(error)
        }
    }

    /// Pauses after a failed request, or throws if another request is useless or too late.
    func recover(from error: WiberError, until deadline: ContinuousClock.Instant?) async throws {
        guard consumer.topic.jetStream.canRetry(after: error) else { throw error }
        if error.code == .noResponders || error.code == .timeout {
            try await consumer.checkExists()
        }
        consumer.connection.options.logger.debug(
            "repeating a pull request",
            metadata: ["consumer": "\(consumer.path)", "reason": "\(error.message)"]
        )
        try await backoff.pause(until: deadline)
        if let deadline, .now >= deadline { throw error }
    }

    func unsubscribe() { inbox.cancel() }

    /// Unsubscribes, and returns the messages that have arrived to the consumer.
    func close() {
        unsubscribe()
        // A repeated pull gets the same deliveries, so the application may have these already.
        guard options.id == nil else { return }
        while let item = try? inbox.mailbox.poll() {
            if case .message(let message) = item {
                TopicMessage(message, from: consumer)?.handBack()
            }
        }
    }

    deinit { close() }

    private static let reconnecting = WiberError(.disconnected, "The connection was interrupted.")

    private func fail(_ error: any Error) -> Event {
        pull = nil
        return .failed(error as? WiberError ?? .taskCancelled)
    }

    private func handle(_ item: Mailbox.Item) throws -> Event? {
        guard case .message(let message) = item else { throw Self.reconnecting }
        guard isPulling else { return nil }
        guard let delivery = TopicMessage(message, from: consumer) else {
            return try handle(status: message)
        }
        if let group, let id = delivery.header("Nats-Pin-Id"), id.utf8.count <= 256 {
            consumer.shared.pins.withLock { $0[group] = id }
        }
        backoff.reset()
        wasLimited = pull?.receive(size: message.size) == true
        if wasLimited { pull = nil }
        return .message(delivery)
    }

    private func handle(status message: Message) throws -> Event? {
        guard let pull else { return nil }
        // Statuses of earlier requests no longer matter.
        if message.subject == pull.replyTo, let status = message.status, status != 100 {
            return try end(pull, status: status, message)
        }
        self.pull?.ignoredCount += 1
        guard pull.ignoredCount >= Self.ignoredMax else { return nil }
        throw WiberError(.protocolViolation, "The server floods the inbox of a pull request.")
    }

    private func end(_ pull: Pull, status: Int, _ message: Message) throws -> Event {
        let text = message.statusText
        let report = "Consumer \(consumer.name) ended a request with status \(status) \(text)."
        switch (status, text) {
        case (404, _), (408, _), (409, "Batch Completed"):
            // Without a pause, a server that ends each request at once would keep the client busy.
            if pull.receivedCount == 0, .now < pull.started + pull.expiry / 2 {
                throw WiberError(.unavailable, report)
            }
        case (409, "Message Size Exceeds MaxBytes") where pull.bytes != nil:
            (isNextLarge, wasLimited) = (pull.receivedCount == 0, true)
        case (409, "Consumer Deleted"):
            throw WiberError(.consumerNotFound, "Consumer \(consumer.name) was deleted.")
        case (409, "Leadership Change"), (409, "Server Shutdown"), (409, "Exceeded MaxWaiting"):
            throw WiberError(.unavailable, report)
        case (423, _):
            consumer.shared.pins.withLock { $0[group ?? ""] = nil }
            throw WiberError(.unavailable, report)
        case (403, _): throw WiberError(.permissionDenied, report)
        case (503, _): throw WiberError(.noResponders, "Consumer \(consumer.name) has no leader.")
        case _: throw WiberError(.refused, report)
        }
        self.pull = nil
        let unsent = message.headers["Nats-Pending-Messages"].flatMap { Int($0) }
        return .ended(hasLoss: unsent.map { $0 < pull.count - pull.receivedCount } ?? false)
    }
}
