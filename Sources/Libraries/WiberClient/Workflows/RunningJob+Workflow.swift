extension RunningJob {
    /// The last token of the subject, which is the ``JobDraft/kind`` if the job has one without a dot.
    public var kind: String { subject.parts(between: ".").last ?? subject }

    /// The job's workflow, if it has one.
    public var workflow: Workflow? {
        guard consumer.isQueue, let name = message.header("Wiber-Workflow") else { return nil }
        return Workflow(queue: Queue(topic: consumer.topic), name: name, key: key)
    }

    /// The job's step in its workflow.
    public var step: Int? { message.header("Wiber-Step").flatMap { Int($0) } }

    /// For a job that runs always, whether the lower steps are done, stuck or canceled.
    public var lowerSteps: Workflow.State? {
        message.header("Wiber-Lower-Steps").map(Workflow.State.init)
    }

    /// Adds jobs to this job's own step or to a later one, all or none.
    ///
    /// No later step starts while this job runs. Each new job needs a ``PublishOptions/id`` that is
    /// the same in every attempt, so that another attempt repeats nothing.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if this job has no workflow or a new one has no
    ///   ID, and the errors of ``Workflow/add(_:toStep:)``.
    @discardableResult
    public func addToWorkflow(_ jobs: [JobDraft], step: Int? = nil) async throws -> Queue.Receipt {
        let (workflow, own): (Workflow, Int) = try place()
        guard jobs.allSatisfy({ $0.givenID != nil }) else {
            throw WiberError(
                .invalidArgument,
                "Another attempt of job \(id) would add its jobs again. Give each one an ID, such as"
                    + " '\(id)-1'."
            )
        }
        let placed: [JobDraft] = try jobs.map { try workflow.place($0, inStep: step ?? own) }
        return try await workflow.queue.add(contentsOf: placed)
    }

    /// Lists the results of an earlier step, as ``Workflow/results(ofStep:as:allowsGaps:)`` does.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` unless this job has a workflow and a higher step.
    public func results<Value: Decodable & Sendable>(
        ofStep step: Int,
        as type: Value.Type,
        allowsGaps: Bool = false
    ) throws -> PagedList<Workflow.JobResult<Value>> {
        let (workflow, own): (Workflow, Int) = try place()
        guard step < own else {
            let text =
                "Job \(id) is in step \(own), so step \(step) is not finished. Read a lower one."
            throw WiberError(.invalidArgument, text)
        }
        return workflow.results(ofStep: step, as: type, allowsGaps: allowsGaps)
    }

    private func place() throws -> (workflow: Workflow, step: Int) {
        guard let workflow, let step else {
            throw WiberError(.invalidArgument, "Job \(id) is not part of a workflow.")
        }
        return (workflow, step)
    }
}
