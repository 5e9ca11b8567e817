import Logging

/// A job that a ``JobWorker`` has passed to its handler.
public struct RunningJob: Sendable {
    /// The reason why a handler's task was cancelled, of which later versions may have more.
    public struct Interruption: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        /// The reason's name, such as `shutdown`.
        public let rawValue: String

        /// Creates a reason from its name.
        public init(rawValue: String) { self.rawValue = rawValue }

        /// The reason's name.
        public var description: String { rawValue }

        /// The job was canceled, and gets no further attempt.
        public static let canceled = Interruption(rawValue: "canceled")
        /// The lease has ended or was not renewed in time, so another worker may get the job.
        public static let leaseLost = Interruption(rawValue: "leaseLost")
        /// The handler has exceeded ``JobWorker/Options/timeLimit``, so the attempt fails.
        public static let timeLimit = Interruption(rawValue: "timeLimit")
        /// The worker is shutting down, and releases the job.
        public static let shutdown = Interruption(rawValue: "shutdown")
    }

    /// The facts that the handler, the renewals and the worker share.
    struct State {
        /// The time until which the server is known to leave the job with this worker.
        var leaseEnd: ContinuousClock.Instant
        var interruption: Interruption?
        var progress: Payload?
        var hasNewProgress = false
        /// The handler's outcome, once it has returned; `nil` stands for a value without JSON.
        var result: Result<Payload?, any Error>?
    }

    private static let progressBytesMax = 1 << 10

    let message: TopicMessage
    let consumer: Consumer
    package let lease: Duration
    let arrival = ContinuousClock.now
    let state: Monitor<State>

    init(_ message: TopicMessage, from consumer: Consumer, lease: Duration) {
        (self.message, self.consumer, self.lease) = (message, consumer, lease)
        state = Monitor(State(leaseEnd: arrival + lease), timers: consumer.connection.eventLoop)
    }

    /// The job's ID, which is the same in all its attempts.
    public var id: String { message.jobID ?? "@\(message.sequence)" }
    /// The job's position in its queue, which changes if it is rescheduled or sent back.
    package var sequence: UInt64 { message.sequence }
    /// The time at which the job got that position.
    package var stored: UnixTime { message.time }
    /// The name of the job's queue.
    public var queue: String { message.topic }
    /// The subject to which the job was published.
    public var subject: String { message.subject }
    /// The body.
    public var payload: Payload { message.payload }
    /// The headers, which are parsed on each access.
    public var headers: Headers { message.headers }
    /// The number of this attempt, starting at 1.
    public var attempt: UInt64 { message.attempt }
    /// The number of times that workers have handed the job back, in all its attempts.
    public var releases: UInt64 { message.deliveryCount - min(message.deliveryCount, attempt) }
    /// The job's own limit on attempts, or else that of its queue when the worker started, if any.
    public var attemptsMax: Int? {
        let own: String? = consumer.isQueue ? headers["Wiber-Max-Attempts"] : nil
        return own.flatMap { Int($0) } ?? consumer.configuration.maxDeliveries
    }
    /// Whether the server delays the next attempt after a failure.
    package var hasRetryPolicy: Bool {
        consumer.isQueue || consumer.configuration.metadata["wiber.retry"] != nil
    }

    /// The job's key, if the queue has keys.
    public var key: String? {
        guard case .subjectToken(let position) = consumer.configuration.keyOrder, position > 0
        else { return nil }
        return subject.utf8.split(separator: UInt8(ascii: ".")).dropFirst(position - 1).first
            .map { String(Substring($0)) }
    }

    /// The reason why the worker has cancelled the handler's task, if it has.
    ///
    /// The job is still done if the handler returns, and ``JobError/later(_:obstacle:)`` and
    /// ``JobError/giveUp(_:)`` still apply. The worker attributes any other error to the
    /// interruption.
    public var interruption: Interruption? { state.access { $0.interruption } }

    /// Shows a value of up to 1 KiB in JSON as the job's ``Queue/Job/Status/progress``.
    ///
    /// It does not wait for the server. The worker sends the newest value, up to ten times a second.
    ///
    /// - Throws: ``WiberError/Code/coding`` or ``WiberError/Code/tooLarge``.
    public func report(progress: some Encodable) throws {
        let json = try Payload.json(progress)
        guard json.bytes.count <= Self.progressBytesMax else {
            throw WiberError(.tooLarge, "A progress report has at most 1 KiB of JSON.")
        }
        state.update { ($0.progress, $0.hasNewProgress) = (json, true) }
    }

    /// Has the handler cancelled, unless it has returned or was interrupted before.
    func interrupt(because reason: Interruption) {
        state.update { if $0.result == nil { $0.interruption = $0.interruption ?? reason } }
    }

    func warn(_ text: Logger.Message, reason: String? = nil) {
        var facts: Logger.Metadata = [
            "queue": "\(queue)", "job": "\(id.debugDescription)", "attempt": "\(attempt)",
        ]
        facts["key"] = key.map { "\($0.debugDescription)" }
        facts["reason"] = reason.map { "\($0.debugDescription)" }
        consumer.connection.options.logger.warning(text, metadata: facts)
    }
}
