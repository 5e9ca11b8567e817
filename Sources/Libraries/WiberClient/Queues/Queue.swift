/// The handle of a job queue that `wiber queue add` has created.
///
/// ```swift
/// let mail = try client.jetStream.queue("mail")
/// try await client.jetStream.publish("mail.acme.welcome", "Ada", options: .init(id: "ada"))
/// print(try await mail.job("ada", key: "acme").status().state)
/// ```
public struct Queue: Sendable {
    let topic: Topic

    /// The queue's name.
    public var name: String { topic.name }

    /// Returns the consumer from which all workers take their jobs.
    ///
    /// - Throws: The errors of ``Topic/consumer(_:)``.
    public func workers() async throws -> Consumer { try await topic.consumer("workers") }

    /// Returns the handle of a job, without checking that the job exists.
    ///
    /// In a queue with keys, a job is named by its ID and its key.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` unless the key is one token of a subject.
    public func job(_ id: String, key: String? = nil) throws -> Job {
        try Self.validate(key)
        return Job(queue: self, id: id, key: key)
    }

    /// Returns the endpoint of a request about the jobs of one key, or of all keys.
    func endpoint(_ verb: String, key: String?) throws -> String {
        try requireWiber()
        return "JOB.\(verb).\(name)" + (key.map { ".\($0)" } ?? "")
    }

    func requireWiber() throws {
        // Another server would leave a request unanswered.
        guard topic.jetStream.client.server.isWiber else {
            throw WiberError(.unsupported, "Job queues need Wiber, not another NATS server.")
        }
    }

    /// Repeats a request that waits on the server, until its response is final or the time is up.
    static func poll<Response>(
        upTo timeout: Duration,
        _ request: (_ wait: Duration) async throws -> Response,
        until isFinal: (Response) -> Bool
    ) async throws -> Response {
        let end = ContinuousClock.now + min(timeout, .seconds(100 * 365 * 86_400))
        while true {
            let response: Response = try await request(min(max(end - .now, .zero), .seconds(30)))
            if isFinal(response) || .now >= end { return response }
        }
    }

    static func validate(_ key: String?) throws {
        guard let key else { return }
        try Subjects.validate(key)
        guard !key.utf8.contains(UInt8(ascii: ".")) else {
            throw WiberError(.invalidArgument, "Invalid key '\(key)': use one subject token.")
        }
    }
}

extension JetStream {
    /// Returns the handle of a job queue, without checking that the queue exists.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument``
    public func queue(_ name: String) throws -> Queue { Queue(topic: try topic(name)) }
}
