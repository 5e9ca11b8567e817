extension Queue {
    /// The handle of one job, in any of its states.
    public struct Job: Sendable {
        /// The job's queue.
        public let queue: Queue
        /// The job's ID.
        public let id: String
        /// The job's key, if the queue has keys.
        public let key: String?

        /// Returns the job's status, whose state is ``State/unknown`` if there is no such job.
        ///
        /// - Throws: ``WiberError/Code/topicNotFound``, ``WiberError/Code/permissionDenied``, or
        ///   ``WiberError/Code/refused`` if the topic is not a queue or the key is missing.
        public func status() async throws -> Status { try await send("INFO", .read) }

        /// Prevents any further attempt, and returns the status after that.
        ///
        /// A running job is not interrupted, and becomes ``State/canceling``. A job that is done
        /// or unknown keeps its state. Repeating a cancel is safe.
        ///
        /// - Throws: The errors of ``status()``.
        @discardableResult
        public func cancel() async throws -> Status { try await send("CANCEL", .repeatableWrite) }

        /// Makes the job due now or sends a dead job back, and returns the status after that.
        ///
        /// The client does not repeat the request, because that could cause one more attempt.
        ///
        /// - Throws: The errors of ``status()``. For a job that is running, done or canceled,
        ///   ``WiberError/serverStatus`` is 409.
        @discardableResult
        public func retry() async throws -> Status { try await send("RETRY", .singleWrite) }

        /// Gives the job another due time, and returns the status after that.
        ///
        /// The job keeps its ID. A dead job is sent back at that time.
        ///
        /// - Throws: The errors of ``retry()``.
        @discardableResult
        public func reschedule(to delay: Delay) async throws -> Status {
            try await send("RESCHEDULE", .singleWrite, ["delay": JSON(delay.text)])
        }

        /// Removes the job even if it is running, and erases its payload and errors from the disks.
        ///
        /// The nodes erase them in the background. This also works for a job that has ended, or
        /// that the queue no longer remembers. Repeating an erasure is safe.
        ///
        /// - Throws: The errors of ``status()``.
        @discardableResult
        public func erase() async throws -> Status { try await send("ERASE", .repeatableWrite) }

        /// Returns the job's subject, headers and payload; `nil` if it has ended or is unknown.
        ///
        /// - Throws: The errors of ``status()``.
        public func message() async throws -> TopicMessage? {
            try await queue.topic.message(["id": JSON(id)], from: queue.endpoint("GET", key: key))
        }

        private func send(
            _ verb: String,
            _ effect: JetStream.Effect,
            _ fields: JSON = [:]
        ) async throws -> Status {
            var query = fields
            query["id"] = JSON(id)
            let reply = try await queue.topic.jetStream
                .respond(queue.endpoint(verb, key: key), query.payload(), effect)
            guard let status = Status(reply.json) else {
                let error = WiberError.unexpected(reply.payload.bytes)
                throw effect == .read ? error : error.afterSending
            }
            return status
        }
    }
}

extension Queue.Job {
    /// The stage of a job's life, of which later versions may have more.
    public struct State: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        /// The state's name, such as `waiting`.
        public let rawValue: String

        /// Creates a state from its name.
        public init(rawValue: String) { self.rawValue = rawValue }

        /// The state's name.
        public var description: String { rawValue }

        /// The job is not due yet.
        public static let delayed = State(rawValue: "delayed")
        /// The job waits for a worker.
        public static let waiting = State(rawValue: "waiting")
        /// A worker has the job, or is about to get it.
        public static let running = State(rawValue: "running")
        /// An attempt has failed, and the job waits for the next one.
        public static let retrying = State(rawValue: "retrying")
        /// The job was canceled while it ran, and its worker has not answered.
        public static let canceling = State(rawValue: "canceling")
        /// The job has used all its attempts, or a worker has given it up.
        public static let dead = State(rawValue: "dead")
        /// A worker has acknowledged the job.
        public static let done = State(rawValue: "done")
        /// The job was canceled, and gets no further attempt.
        public static let canceled = State(rawValue: "canceled")
        /// The queue never had the job, or no longer remembers it.
        public static let unknown = State(rawValue: "unknown")
    }

    /// A description of a job that was true at some moment during its request.
    public struct Status: Sendable {
        /// The stage of the job's life.
        public let state: State
        /// The subject to which the job was published, while the job is stored.
        public let subject: String?
        /// The number of attempts that have started, while the queue knows it.
        public let attempts: UInt64?
        /// When the job was published, became due, died or was sent back, whichever was last.
        public let stored: UnixTime?
        /// When a delayed or retrying job is due, or when a running job's ack wait ends.
        public let next: UnixTime?
        /// The error of the last failed attempt.
        public let lastError: String?
        /// Whether the server has dropped the text of that error to save memory.
        public let isErrorDropped: Bool
        /// Whether an unknown job is known to have existed, so that it may have run.
        public let isRemoved: Bool
        /// After an erasure, the copies of the job that may remain.
        public let warning: String?

        init?(_ json: JSON) {
            guard let name = json["state"].text else { return nil }
            state = State(rawValue: name)
            subject = json["subject"].text
            attempts = json["attempts"].number
            stored = json["stored"].time
            next = json["next"].time
            lastError = json["last_error"].text
            isErrorDropped = json["error_dropped"].flag ?? false
            isRemoved = json["removed"].flag ?? false
            warning = json["warning"].text
        }
    }
}
