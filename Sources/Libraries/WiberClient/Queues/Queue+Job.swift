#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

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

        /// Waits until the job is done, canceled or dead, and returns its status.
        ///
        /// After `timeout`, it returns the present status. An unknown job returns at once.
        /// The wait continues through a change of the queue's leader.
        ///
        /// - Throws: The errors of ``status()``.
        public func status(waitingUpTo timeout: Duration) async throws -> Status {
            try await Queue.poll(upTo: timeout) { wait in
                try await send("INFO", .read, ["wait": JSON(wait)], waiting: wait)
            } until: { status in
                [.done, .canceled, .dead, .unknown].contains(status.state)
            }
        }

        /// Prevents any further attempt, and returns the status after that.
        ///
        /// A running job is not interrupted, and becomes ``State/canceling``. A job that is done
        /// or unknown keeps its state. Repeating a cancel is safe.
        ///
        /// - Throws: The errors of ``status()``.
        @discardableResult
        public func cancel() async throws -> Status { try await send("CANCEL", .repeatableWrite) }

        /// Lets the job's workflow go on as if the job were done, and returns the status after that.
        ///
        /// Repeating a skip is safe.
        ///
        /// - Throws: The errors of ``status()``. The server also refuses a job that is running,
        ///   canceled or unknown, or that has no workflow.
        @discardableResult
        public func skip() async throws -> Status {
            try queue.topic.jetStream.client.server.requireVersion05()
            return try await send("CANCEL", .repeatableWrite, ["skip": true])
        }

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

        /// Removes the job even if it is running, and erases its payload, errors and result.
        ///
        /// The nodes do that in the background. This also works for a job that has ended, or
        /// that the queue no longer remembers. Repeating an erasure is safe.
        ///
        /// - Throws: The errors of ``status()``.
        @discardableResult
        public func erase() async throws -> Status { try await send("ERASE", .repeatableWrite) }

        /// Returns the job's subject, headers and payload; `nil` if it has ended or is unknown.
        ///
        /// - Throws: The errors of ``status()``.
        public func message() async throws -> TopicMessage? { try await message(created: nil) }

        /// Does the same for the job that was published at an RFC 3339 time, if the ID has several.
        package func message(created: String?) async throws -> TopicMessage? {
            var query: JSON = ["id": JSON(id)]
            if let created { query["created"] = JSON(created) }
            return try await queue.topic.message(query, from: queue.endpoint("GET", key: key))
        }

        private func send(
            _ verb: String,
            _ effect: JetStream.Effect,
            _ fields: JSON = [:],
            waiting wait: Duration = .zero
        ) async throws -> Status {
            var query = fields
            query["id"] = JSON(id)
            let reply = try await queue.topic.jetStream
                .respond(queue.endpoint(verb, key: key), query.payload(), effect, waiting: wait)
            guard let status = Status(reply.json, in: reply.payload) else {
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

        /// The job waits for the lower steps of its workflow, or for the job that it replaces.
        public static let blocked = State(rawValue: "blocked")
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
        /// The job has used all its attempts or missed its deadline, or a worker has given it up.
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
        /// The job's ID.
        public let id: String
        /// The stage of the job's life.
        public let state: State
        /// The subject to which the job was published, while the job is stored.
        public let subject: String?
        /// The number of attempts that have started, while the queue knows it.
        public let attempts: UInt64?
        /// The number of deliveries that workers have handed back, while the queue knows it.
        public let releases: UInt64
        /// When the job was published, while the queue knows it.
        public let created: UnixTime?
        /// When the job became done or canceled.
        public let finished: UnixTime?
        /// The JSON that the job's present worker has last reported.
        public let progress: Payload?
        /// The JSON with which a worker has acknowledged the job.
        public let result: Payload?
        /// The result, if the worker has sent it as bytes instead.
        public let resultBytes: Payload?
        /// Whether the job had a result, which was too large, was erased or has found no space.
        public let isResultDropped: Bool
        /// When the job was published, became due, died or was sent back, whichever was last.
        public let stored: UnixTime?
        /// When a delayed or retrying job is due, or when a running job's ack wait ends.
        public let next: UnixTime?
        /// The error of the last failed attempt, or the reason for a later release.
        public let lastError: String?
        /// Whether the server has dropped the text of that error to save memory.
        public let isErrorDropped: Bool
        /// Whether an unknown job is known to have existed, so that it may have run.
        public let isRemoved: Bool
        /// The name of the job's ``Workflow``, if it has one.
        public let workflow: String?
        /// The job's step in that workflow.
        public let step: Int?
        /// Whether the job also runs if a lower step is stuck or canceled.
        public let runsAlways: Bool
        /// Whether the job is done only because it was skipped.
        public let isSkipped: Bool
        /// The reason why the job is blocked, for people.
        public let blockedBy: String?
        /// The duration of a finished job's last attempt, if the queue knows it.
        public let runTime: Duration?
        /// After an erasure, the copies of the job that may remain.
        public let warning: String?

        /// The result with which a worker tells a leader of version 0.4 that its own is missing.
        package static let standIn: Payload = #"{"result_dropped":true}"#
        static let rawNames = ["progress", "result"]

        init?(_ json: JSON, in response: Payload = Payload()) {
            guard let name = json["state"].text else { return nil }
            id = json["id"].text ?? ""
            state = State(rawValue: name)
            subject = json["subject"].text
            attempts = json["attempts"].number
            releases = json["releases"].number ?? 0
            created = json["created"].time
            finished = json["finished"].time
            let raw = RawFields(Self.rawNames, in: response.bytes).values
            progress = raw["progress"]
            result = raw["result"]
            resultBytes = json["result_base64"].text.flatMap { Data(base64Encoded: $0) }
                .map { Payload($0) }
            isResultDropped = json["result_dropped"].flag ?? (result == Self.standIn)
            stored = json["stored"].time
            next = json["next"].time
            lastError = json["last_error"].text
            isErrorDropped = json["error_dropped"].flag ?? false
            isRemoved = json["removed"].flag ?? false
            workflow = json["workflow"].text
            step = json["step"].count
            runsAlways = json["always"].flag ?? false
            isSkipped = json["skipped"].flag ?? false
            blockedBy = json["blocked_by"].text
            runTime = json["run_time"].duration
            warning = json["warning"].text
        }

        /// Parses one element of a list.
        init(element: Payload) throws {
            guard let json = JSON(object: RawFields(Self.rawNames, in: element.bytes).rest),
                let status = Status(json, in: element)
            else { throw WiberError.unexpected(element.bytes) }
            self = status
        }

        /// The result of a job that is done, which is `null` in JSON without one.
        var resultOrNull: Payload { result ?? resultBytes ?? "null" }

        /// Returns the error for a job that is done, but whose result was dropped.
        static func droppedResult(of job: String) -> WiberError {
            WiberError(
                .messageNotFound,
                "\(job) is done, but its result was too large, was erased or has found no space."
            )
        }
    }
}
