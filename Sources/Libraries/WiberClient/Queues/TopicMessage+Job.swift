extension TopicMessage {
    /// The effect of a worker's answer on a job, of which later versions may have more.
    public struct Outcome: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        /// The outcome's name, such as `applied`.
        public let rawValue: String

        /// Creates an outcome from its name.
        public init(rawValue: String) { self.rawValue = rawValue }

        /// The outcome's name.
        public var description: String { rawValue }

        /// The answer has had its effect, now or when it was first sent.
        public static let applied = Outcome(rawValue: "applied")
        /// The answer has changed nothing, because this delivery no longer counts.
        public static let stale = Outcome(rawValue: "stale")
        /// The job is being canceled, and gets neither more time nor another attempt.
        public static let canceled = Outcome(rawValue: "canceled")

        init(reply: Payload) throws {
            let json = JSON(object: reply.bytes) ?? .null
            if let error = WiberError(response: json, to: "the answer") { throw error }
            guard let name = json["outcome"].text else {
                throw WiberError.unexpected(reply.bytes).afterSending
            }
            rawValue = name
        }
    }

    /// The job's ID, if the message is from a ``Queue``.
    public var jobID: String? { header("Wiber-Job-Id") }

    /// The number of this attempt, which is ``deliveryCount`` without the released deliveries.
    public var attempt: UInt64 {
        guard consumer?.isQueue == true else { return deliveryCount }
        return header("Wiber-Attempt").flatMap { UInt64($0) } ?? deliveryCount
    }

    /// Finishes a job with a result of up to 1020 KiB in JSON, and waits until that is durable.
    ///
    /// - Throws: ``WiberError/Code/unsupported`` unless the message is a job of a ``Queue``, or
    ///   ``WiberError/Code/refused`` or ``WiberError/Code/tooLarge`` if the result is too large. The
    ///   job is then still running.
    @discardableResult
    public func ack(result: some Encodable & Sendable) async throws -> Outcome {
        try await answerJob("+ACK", Fields(result: result), feature: "A result")
    }

    /// Hands a job back without using up an attempt, and waits until that is durable.
    ///
    /// Call it when the worker shuts down, or cannot start the job now.
    ///
    /// - Throws: ``WiberError/Code/unsupported`` unless the message is a job of a ``Queue``.
    @discardableResult
    public func release(after delay: Duration = .zero) async throws -> Outcome {
        let fields: JSON = ["release": true, "delay": JSON(delay > .zero ? delay : nil)]
        return try await answerJob("-NAK", fields, feature: "A release")
    }

    /// Starts a job's lease again, and waits until the server has confirmed that.
    ///
    /// Stop working on the job unless the outcome is ``Outcome/applied``.
    ///
    /// - Parameters:
    ///   - lease: A new length for the lease, up to 12 hours.
    ///   - progress: A value of up to 1 KiB in JSON, which the job's status shows.
    /// - Returns: Whether the job is still this worker's.
    /// - Throws: ``WiberError/Code/unsupported`` unless the message is a job of a ``Queue``, or
    ///   ``WiberError/Code/refused`` if an argument exceeds its limit.
    @discardableResult
    public func extend(
        lease: Duration? = nil,
        progress: (any Encodable & Sendable)? = nil
    ) async throws -> Outcome {
        let fields = Fields(lease: lease.map { max(.zero, $0) }, progress: progress)
        return try await answerJob("+WPI", fields, feature: "A lease")
    }

    private func answerJob(
        _ verb: String,
        _ fields: some Encodable & Sendable,
        feature: String
    ) async throws -> Outcome {
        // Another consumer would ignore the answer, or take it for a failure.
        try consumer?.requireQueue(for: feature)
        guard let outcome = try await answer("\(verb) \(Payload.json(fields).text)", true) else {
            throw WiberError(.unsupported, "The consumer takes no answers.")
        }
        return outcome
    }

    /// The fields of an answer that include a value of the application.
    private struct Fields: Encodable, Sendable {
        private enum Name: CodingKey { case result, lease, progress }

        var result: (any Encodable & Sendable)?
        var lease: Duration?
        var progress: (any Encodable & Sendable)?

        func encode(to encoder: any Encoder) throws {
            var fields = encoder.container(keyedBy: Name.self)
            if let result { try fields.encode(result, forKey: .result) }
            if let lease { try fields.encode(lease.wholeNanoseconds, forKey: .lease) }
            if let progress { try fields.encode(progress, forKey: .progress) }
        }
    }
}
