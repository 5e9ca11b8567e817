extension Workflow {
    /// A finished job with its result.
    public struct JobResult<Value: Sendable>: Sendable {
        /// The job's ID, subject, step and state.
        public let job: Queue.Job.Status
        /// The result; `nil` if the job was skipped or canceled, or for an allowed gap.
        public let value: Value?
    }

    /// Lists the finished jobs of one step or of all steps, in the order of their ends.
    ///
    /// Each value is JSON, which is `null` if the worker has sent none, or else the bytes of a
    /// ``RawResult``. Unfinished and dead jobs are not listed.
    ///
    /// Reading throws ``WiberError/Code/messageNotFound`` if the workflow is unknown. Unless
    /// `allowsGaps` is set, it also throws that if a result was dropped, or if a job of any step has
    /// left no outcome.
    public func results(
        ofStep step: Int? = nil,
        allowsGaps: Bool = false
    ) -> PagedList<JobResult<Payload>> {
        results(step, allowsGaps) { $0 }
    }

    /// Does the same as ``results(ofStep:allowsGaps:)``, and decodes each result from JSON.
    ///
    /// Reading also throws ``WiberError/Code/coding``.
    public func results<Value: Decodable & Sendable>(
        ofStep step: Int? = nil,
        as type: Value.Type,
        allowsGaps: Bool = false
    ) -> PagedList<JobResult<Value>> {
        results(step, allowsGaps) { try $0.decode(Value.self) }
    }

    private func results<Value>(
        _ step: Int?,
        _ allowsGaps: Bool,
        _ decode: @escaping @Sendable (Payload) throws -> Value
    ) -> PagedList<JobResult<Value>> {
        PagedList { position in
            guard step ?? 1 > 0 else { throw WiberError(.invalidArgument, "Steps start at 1.") }
            let page = try await read([
                "results": true, "step": JSON(step), "from": JSON(position), "limit": 256,
            ])
            guard let list = RawFields(["jobs"], in: page.payload.bytes).values["jobs"] else {
                throw WiberError.unexpected(page.payload.bytes)
            }
            if let missing = page.json["missing"].limit, !allowsGaps {
                throw WiberError(
                    .messageNotFound,
                    "\(title) lacks the outcomes of \(missing) of its jobs. To read the others, set"
                        + " allowsGaps."
                )
            }
            let results: [JobResult<Value>] = try RawFields([], in: list.bytes).elements.map {
                try result(of: Queue.Job.Status(element: $0), allowsGaps, decode)
            }
            return (results, page.json["next"].number)
        }
    }

    private func result<Value>(
        of job: Queue.Job.Status,
        _ allowsGaps: Bool,
        _ decode: (Payload) throws -> Value
    ) throws -> JobResult<Value> {
        let title: String = "Job \(job.id) of workflow \(name)"
        if job.isResultDropped, !allowsGaps { throw Queue.Job.Status.droppedResult(of: title) }
        guard job.state == .done, !job.isSkipped, !job.isResultDropped else {
            return JobResult(job: job, value: nil)
        }
        do {
            return JobResult(job: job, value: try decode(job.resultOrNull))
        } catch var error as WiberError {
            error.message = "\(title) has an unexpected result. \(error.message)"
            throw error
        }
    }
}
