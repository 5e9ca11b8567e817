public import WiberClient
import WiberJetStream

extension EmbeddedNode {
    /// Creates a job queue, or does nothing if it exists with the same settings.
    ///
    /// `settings` are those of `wiber queue add`, as in `["key": "subject:2", "ack_wait": "5m"]`.
    ///
    /// - Throws: A `WiberError` if the name or a setting is invalid, or the name is in use.
    @discardableResult
    public func createQueue(_ name: String, settings: [String: String] = [:]) async throws -> Queue
    {
        do {
            _ = try QueuePlan(name, settings)
        } catch {
            throw WiberError(.invalidArgument, "\(error)")
        }
        let request = QueueSettingsRequest(creating: name, settings)
        try await client.jetStream
            .request(request.subject, Payload(request.payload), isRepeatable: true)
        return try client.jetStream.queue(name)
    }
}

/// Runs one attempt of a job on a temporary node, and returns the job's status after that.
///
/// The state is `done` if the handler has returned, `dead` if it has given up, and otherwise
/// `retrying`. The status has the handler's result or error.
///
/// - Throws: The errors of ``withWiberNode(_:isolation:_:)``, but not those of the handler.
public func testJob(
    _ payload: Payload,
    handler: @escaping @Sendable (RunningJob) async throws -> Void
) async throws -> Queue.Job.Status {
    try await runJob(payload) { JobWorker($0, handler: handler) }
}

/// Runs one attempt of a job whose result is a value, and returns the job's status after that.
public func testJob<Output: Encodable & Sendable>(
    _ payload: Payload,
    handler: @escaping @Sendable (RunningJob) async throws -> Output
) async throws -> Queue.Job.Status {
    try await runJob(payload) { JobWorker($0, handler: handler) }
}

private func runJob(
    _ payload: Payload,
    worker: @escaping @Sendable (Queue) -> JobWorker
) async throws -> Queue.Job.Status {
    try await withWiberNode { node in
        let queue = try await node.createQueue("test", settings: ["retry": "1h"])
        let job = try await queue.add(payload)
        try await worker(queue).runOnce()
        return try await job.status()
    }
}
