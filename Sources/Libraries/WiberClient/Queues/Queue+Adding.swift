extension Queue {
    /// Adds a job, and waits until it is stored.
    ///
    /// - Parameters:
    ///   - payload: The body, such as `.json(mail)`.
    ///   - key: The job's key, which a queue with keys needs.
    ///   - subject: By default, the queue's name and then the key. Any other subject must have the
    ///     key in the place where the queue reads it.
    ///   - headers: Headers for the worker.
    ///   - options: The job's ID, delay, deadline, priority, workflow and limit of attempts.
    /// - Returns: The job's handle, which for a duplicate ID is that of the earlier job.
    /// - Throws: The errors of ``JetStream/publish(_:_:headers:options:)``.
    @discardableResult
    public func add(
        _ payload: Payload,
        key: String? = nil,
        subject: String? = nil,
        headers: Headers = Headers(),
        options: PublishOptions = PublishOptions()
    ) async throws -> Job {
        let new = JobDraft(payload, key: key, subject: subject, headers: headers, options: options)
        let (subject, options) = try address(new)
        let receipt = try await topic.jetStream
            .publish(subject, payload, headers: headers, options: options)
        return try job(receipt.jobID, key: key)
    }

    /// Adds a job, waits until it is done, and returns its result in JSON.
    ///
    /// - Throws: The errors of ``add(_:key:subject:headers:options:)`` and ``Job/result(within:)``.
    ///   ``WiberError/mayBeStored`` is `true` if the job was added.
    @discardableResult
    public func addAndWait(
        _ payload: Payload,
        key: String? = nil,
        subject: String? = nil,
        headers: Headers = Headers(),
        options: PublishOptions = PublishOptions(),
        within timeout: Duration = .seconds(60)
    ) async throws -> Payload {
        let job = try await add(
            payload,
            key: key,
            subject: subject,
            headers: headers,
            options: options
        )
        do {
            return try await job.result(within: timeout)
        } catch let error as WiberError {
            throw error.afterSending
        }
    }
}

extension Queue.Job {
    /// Waits until the job is done, and returns its result in JSON, which is `null` without one.
    ///
    /// If the worker has sent ``Status/resultBytes`` instead, it returns those.
    ///
    /// - Throws: ``WiberError/Code/jobFailed`` if the job is dead or canceled, and
    ///   ``WiberError/Code/timeout`` if it is still unfinished. It throws
    ///   ``WiberError/Code/messageNotFound`` if the job is unknown or its result was dropped, and
    ///   the errors of ``status()``.
    public func result(within timeout: Duration = .seconds(60)) async throws -> Payload {
        let status = try await status(waitingUpTo: timeout)
        let name = "Job \(id) of queue \(queue.name)"
        switch status.state {
        case .done where status.isResultDropped: throw Status.droppedResult(of: name)
        case .done: return status.resultOrNull
        case .dead:
            throw WiberError(.jobFailed, "\(name) is dead: \(status.lastError ?? "no error given")")
        case .canceled: throw WiberError(.jobFailed, "\(name) was canceled.")
        case .unknown:
            let text = "\(name) is unknown. It has another key, was purged or has ended long ago."
            throw WiberError(.messageNotFound, text)
        case _:
            let text = "\(name) is still \(status.state) after \(timeout.settingText)."
            throw WiberError(.timeout, text)
        }
    }
}
