import Synchronization

/// A position in a topic that the server keeps, from which workers take and acknowledge messages.
///
/// Any number of workers can share a consumer. Each message goes to one of them, and comes again
/// unless it is acknowledged in time.
///
/// ```swift
/// for try await message in consumer.messages() {
///     try await charge(message.payload.decode(Order.self))
///     try await message.ack()
/// }
/// ```
public struct Consumer: Sendable {
    /// A worker's place in a priority group.
    public struct Priority: Sendable {
        /// The group's name; by default, the consumer's first group.
        public var group: String?
        /// With the policy `prioritized`, a number from 0 (first) to 9 (last).
        public var level: Int?
        /// With the policy `overflow`, the number of undelivered messages from which to get some.
        public var minPending: Int?
        /// With the policy `overflow`, the number of unacknowledged messages from which to get some.
        public var minAckPending: Int?

        /// Creates a priority, by default that of an ordinary worker.
        public init(
            group: String? = nil,
            level: Int? = nil,
            minPending: Int? = nil,
            minAckPending: Int? = nil
        ) {
            self.group = group
            self.level = level
            self.minPending = minPending
            self.minAckPending = minAckPending
        }
    }

    /// The facts that all copies of one handle share.
    final class Shared: Sendable {
        let topic: Topic
        let configuration: Configuration
        let needsAnswers: Bool
        let isQueue: Bool
        /// The IDs under which the server has pinned this worker, by group.
        let pins = Mutex<[String: String]>([:])

        init(_ topic: Topic, _ configuration: Configuration) {
            self.topic = topic
            self.configuration = configuration
            needsAnswers = configuration.ackPolicy != .none
            // Only a queue is its own dead-letter topic.
            isQueue = configuration.deadLetterTopic == topic.name
        }
    }

    let shared: Shared

    init(_ topic: Topic, _ configuration: Configuration) { shared = Shared(topic, configuration) }

    /// The topic that the consumer reads.
    public var topic: Topic { shared.topic }
    /// The settings at the time when this handle was made.
    public var configuration: Configuration { shared.configuration }
    /// The consumer's name.
    public var name: String { configuration.name }

    var needsAnswers: Bool { shared.needsAnswers }
    /// Whether the consumer is that of a job queue's workers.
    var isQueue: Bool { shared.isQueue }
    var connection: Connection { topic.jetStream.client.connection }
    /// The end of the consumer's API subjects.
    var path: String { "\(topic.name).\(name)" }

    // MARK: Consuming

    /// Returns the messages as they arrive, through reconnects and changes of leader.
    ///
    /// The client fetches up to `maxInFlight` messages ahead. Their ack wait is already running, so
    /// choose a small number for slow work. The sequence ends when the reading task is cancelled or
    /// the client is closed. It then returns the unread messages, which counts as a delivery, but
    /// not as a job's attempt. In a ``Queue``, a `lease` of up to 12 hours replaces the ack wait.
    public func messages(
        maxInFlight: Int = 100,
        priority: Priority = Priority(),
        lease: Duration? = nil
    ) -> ConsumerMessages {
        let options = Puller.Options(priority: priority, lease: lease)
        return ConsumerMessages(consumer: self, maxInFlight: maxInFlight, options: options)
    }

    /// Waits for the next message; `nil` if none arrives in time.
    ///
    /// `lease`, `id` and the errors are those of ``fetch(_:within:priority:lease:id:)``.
    public func next(
        within timeout: Duration = .seconds(5),
        priority: Priority = Priority(),
        lease: Duration? = nil,
        id: String? = nil
    ) async throws -> TopicMessage? {
        try await fetch(1, within: timeout, priority: priority, lease: lease, id: id).first
    }

    /// Returns `count` messages, or those that have arrived when the time is up.
    ///
    /// With a timeout of zero, it returns the messages that are available now. If the server does
    /// not answer, the call can take two seconds longer than `timeout`.
    ///
    /// Only a ``Queue`` supports the last two parameters. A `lease` of up to 12 hours replaces the
    /// ack wait of these jobs. With an `id` of up to 128 bytes, a fetch is safe to repeat: for five
    /// minutes, the same ID gets the same unanswered jobs. Such a fetch does not wait for `count`
    /// jobs for more than three seconds after the first one. Use a new ID after each success.
    ///
    /// - Throws: ``WiberError/Code/consumerNotFound``, ``WiberError/Code/unsupported``, or a
    ///   temporary error if the server was unavailable at the end. Without an `id`, it does not
    ///   throw once it has a message.
    public func fetch(
        _ count: Int,
        within timeout: Duration = .seconds(5),
        priority: Priority = Priority(),
        lease: Duration? = nil,
        id: String? = nil
    ) async throws -> [TopicMessage] {
        guard count > 0 else { return [] }
        let deadline = ContinuousClock.now + timeout
        let puller = try Puller(self, Puller.Options(priority: priority, lease: lease, id: id))
        guard id == nil else { return try await repeatPull(count, until: deadline, puller) }
        var messages: [TopicMessage] = []
        do {
            repeat {
                await puller.start(count: count - messages.count, expiry: deadline - .now)
                while puller.isPulling, messages.count < count {
                    switch await puller.next() {
                    case .message(let message): messages.append(message)
                    case .ended: break
                    case .failed(let error): try await puller.recover(from: error, until: deadline)
                    }
                }
            } while messages.count < count
                && .now < deadline + (puller.wasLimited ? Puller.grace : .zero)
        } catch  where !messages.isEmpty {
            // The next call reports a lasting problem.
        }
        return messages
    }

    /// Repeats a pull with an ID until one request has ended with jobs, or the time is up.
    private func repeatPull(
        _ count: Int,
        until deadline: ContinuousClock.Instant,
        _ puller: Puller
    ) async throws -> [TopicMessage] {
        var jobs: [UInt64: TopicMessage] = [:]
        var order: [UInt64] = []
        repeat {
            await puller.start(count: count, expiry: deadline - .now)
            while puller.isPulling {
                switch await puller.next() {
                case .message(let job):
                    // The delivery for an earlier request can arrive late.
                    if jobs.updateValue(job, forKey: job.sequence) == nil {
                        order.append(job.sequence)
                    }
                case .ended: break
                case .failed(let error):
                    // The next request gets these jobs again, with any that were lost.
                    jobs = [:]
                    order = []
                    try await puller.recover(from: error, until: deadline)
                }
            }
        } while jobs.isEmpty && .now < deadline + (puller.wasLimited ? Puller.grace : .zero)
        return order.compactMap { jobs[$0] }
    }

    func requireQueue(for feature: String) throws {
        guard !isQueue else { return }
        let text = "\(feature) needs a job queue, and topic \(topic.name) is not one."
        throw WiberError(.unsupported, text)
    }

    // MARK: Managing

    /// Returns the settings and the state.
    ///
    /// - Throws: ``WiberError/Code/consumerNotFound``
    public func info() async throws -> Info {
        let query: JSON = topic.jetStream.client.server.isWiber ? ["wiber_explain": true] : .null
        return Info(try await topic.jetStream.call("CONSUMER.INFO.\(path)", query, .read))
    }

    /// Reads the settings, lets `change` edit them, and returns a handle with the stored result.
    ///
    /// If another edit comes between, Wiber refuses the update, and `change` runs again on the new
    /// settings. On another server, the later of two updates wins.
    ///
    /// - Throws: ``WiberError/Code/refused`` if a setting cannot change, or
    ///   ``WiberError/Code/conflict`` if other edits keep coming between.
    @discardableResult
    public func update(_ change: (inout Configuration) throws -> Void) async throws -> Consumer {
        try await topic.jetStream.editing {
            let isWiber = topic.jetStream.client.server.isWiber
            let query: JSON = isWiber ? ["wiber_explain": true, "wiber_current": true] : .null
            let old = try await topic.jetStream.call("CONSUMER.INFO.\(path)", query, .read)
            let stored = Info(old).configuration
            var new = stored
            try change(&new)
            // Wiber keeps a `wiber.` key that an update leaves out.
            for key in stored.metadata.keys
            where isWiber && key.hasPrefix("wiber.") && new.metadata[key] == nil {
                new.metadata[key] = "none"
            }
            let info = try await topic.store(
                new,
                action: "update",
                condition: old["wiber_settings"]
            )
            return Consumer(topic, info.configuration)
        }
    }

    /// Stops deliveries until a time.
    public func pause(until end: UnixTime) async throws {
        let query: JSON = ["pause_until": JSON(end)]
        try await topic.jetStream.call("CONSUMER.PAUSE.\(path)", query, .repeatableWrite)
    }

    /// Ends a pause.
    public func resume() async throws {
        try await topic.jetStream.call("CONSUMER.PAUSE.\(path)", [:], .repeatableWrite)
    }

    /// Deletes the consumer, and leaves the topic's messages.
    public func delete() async throws {
        try await topic.jetStream.delete("CONSUMER.DELETE.\(path)", missing: .consumerNotFound)
    }

    /// Throws if the server confirms, in one attempt, that the consumer or its topic is gone.
    func checkExists() async throws {
        var jetStream = topic.jetStream
        jetStream.timeout = Puller.grace
        do {
            try await jetStream.call("CONSUMER.INFO.\(path)", .null, .read)
        } catch let error as WiberError where error.isTemporary || error.code == .permissionDenied {
            return
        }
    }
}
