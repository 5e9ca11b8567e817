/// The handle of a named set of jobs, of which each waits until the lower steps are done.
///
/// ``Queue/workflow(_:key:)`` returns it. See <doc:Workflows>.
public struct Workflow: Sendable {
    /// The queue that has the workflow's jobs.
    public let queue: Queue
    /// The workflow's name, which is unique within its key.
    public let name: String
    /// The key of the workflow's jobs, if the queue has keys.
    public let key: String?

    /// Returns the status, whose state is ``State/unknown`` if there is no such workflow.
    ///
    /// - Throws: The errors of ``Queue/Job/status()``.
    public func status() async throws -> Status { try await withAllSteps(page(from: 0)) }

    /// Waits until the workflow is no longer running, and returns its status.
    ///
    /// After `timeout`, it returns the present status. The wait continues through a change of the
    /// queue's leader.
    ///
    /// - Throws: The errors of ``status()``.
    public func status(waitingUpTo timeout: Duration) async throws -> Status {
        let first: Status = try await Queue.poll(upTo: timeout) { wait in
            try await page(from: 0, waiting: wait)
        } until: { status in
            status.state != .running
        }
        return try await withAllSteps(first)
    }

    /// Waits until the workflow is done, and returns its status.
    ///
    /// - Throws: ``WiberError/Code/jobFailed`` if it is stuck or canceled,
    ///   ``WiberError/Code/timeout`` if it is still running, ``WiberError/Code/messageNotFound`` if
    ///   it is unknown, and the errors of ``status()``.
    @discardableResult
    public func waitUntilDone(within timeout: Duration = .seconds(60)) async throws -> Status {
        let status: Status = try await status(waitingUpTo: timeout)
        switch status.state {
        case .done: return status
        case .stuck:
            let reason: String =
                status.failed.first.map {
                    "job \($0.id) is dead: \($0.lastError ?? "no error given")"
                }
                ?? "a job is dead or missing."
            throw WiberError(.jobFailed, "\(title) is stuck, because \(reason)")
        case .canceled: throw WiberError(.jobFailed, "\(title) was canceled.")
        case .unknown:
            let text = "\(title) is unknown. It has another key, or has ended long ago."
            throw WiberError(.messageNotFound, text)
        case _:
            let text = "\(title) is still \(status.state) after \(timeout.settingText)."
            throw WiberError(.timeout, text)
        }
    }

    /// Sends the dead jobs back, so that a stuck workflow can go on.
    ///
    /// After an error, some jobs may be due.
    ///
    /// - Throws: ``WiberError/Code/messageNotFound`` if the workflow is unknown, and the errors of
    ///   ``status()``.
    @discardableResult
    public func retry() async throws -> Queue.Changes {
        try await queue.change("RETRY", selecting: query(), key: key)
    }

    /// Lets a stuck workflow go on, as if its dead and missing jobs were done.
    ///
    /// - Throws: The errors of ``retry()``.
    @discardableResult
    public func skip() async throws -> Queue.Changes {
        try await queue.change("CANCEL", selecting: query(["skip": true]), key: key)
    }

    /// Cancels the unfinished jobs, apart from those that run always and are not dead.
    ///
    /// - Throws: The errors of ``retry()``.
    @discardableResult
    public func cancel() async throws -> Queue.Changes {
        try await queue.change("CANCEL", selecting: query(), key: key)
    }

    /// The subject of a sentence about the workflow.
    var title: String { "Workflow \(name) of queue \(queue.name)" }

    /// Sends a `JOB.INFO` about the workflow.
    func read(
        _ fields: JSON,
        waiting wait: Duration = .zero
    ) async throws -> (payload: Payload, json: JSON) {
        try await queue.topic.jetStream
            .respond(
                queue.endpoint("INFO", key: key),
                query(fields).payload(),
                .read,
                waiting: wait
            )
    }

    /// Returns a status with a page of steps.
    func page(from step: Int, waiting wait: Duration = .zero) async throws -> Status {
        try Status(await read(["from": JSON(step), "wait": JSON(wait)], waiting: wait).json)
    }

    private func withAllSteps(_ first: Status) async throws -> Status {
        var status: Status = first
        while let step = status.nextStep {
            let more: Status = try await page(from: step)
            guard more.nextStep ?? .max > step else {
                throw WiberError(.protocolViolation, "The server repeats a page of the steps.")
            }
            status.steps += more.steps
            status.nextStep = more.nextStep
        }
        return status
    }

    private func query(_ fields: JSON = [:]) -> JSON {
        var query: JSON = fields
        query["workflow"] = JSON(name)
        return query
    }
}

extension Queue {
    /// Returns the handle of a workflow, without checking that the workflow exists.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if the name is empty, or unless the key is one
    ///   token of a subject.
    public func workflow(_ name: String, key: String? = nil) throws -> Workflow {
        try Self.validate(key)
        // A header loses the space around its value, so the requests would name another workflow.
        guard name.first?.isWhitespace == false, name.last?.isWhitespace == false else {
            throw WiberError(
                .invalidArgument,
                "Invalid workflow name \(name.debugDescription): it must not be empty, or start or"
                    + " end with a space."
            )
        }
        return Workflow(queue: self, name: name, key: key)
    }

    /// Lists the workflows in one state, or in all states if `state` is `nil`, oldest first.
    ///
    /// Without a key, it lists the workflows of all keys. Each status has no steps, and only its first
    /// failed job. Reading throws the errors of ``Job/status()``.
    public func workflows(
        in state: Workflow.State? = nil,
        key: String? = nil
    ) -> PagedList<Workflow.Status> {
        PagedList { position in
            try Self.validate(key)
            let query: JSON = [
                "workflows": JSON(state?.rawValue ?? "all"), "from": JSON(position), "limit": 256,
            ]
            let page = try await topic.jetStream
                .respond(endpoint("LIST", key: key), query.payload(), .read)
            // A node of version 0.4 answers with a list of jobs.
            guard case .array(let workflows) = page.json["workflows"] else {
                throw WiberError(.unsupported, "Workflows need version 0.5 on all nodes.")
            }
            return (try workflows.map(Workflow.Status.init), page.json["next"].number)
        }
    }
}
