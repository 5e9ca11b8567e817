extension Workflow {
    /// Jobs that run together, after the steps before them.
    public struct Step: Sendable {
        let jobs: [JobDraft]

        /// Returns a step with these jobs.
        public static func run(_ jobs: JobDraft...) -> Step { Step(jobs: jobs) }

        /// Returns a step with these jobs; an empty one only keeps its number free.
        public static func run(all jobs: [JobDraft]) -> Step { Step(jobs: jobs) }

        /// Returns a step for a notice or a clean-up, which also runs after a failure or a cancel.
        public static func always(_ jobs: JobDraft...) -> Step {
            var all: [JobDraft] = jobs
            for index in all.indices { all[index].options.runsAlways = true }
            return Step(jobs: all)
        }
    }

    /// Adds the jobs of all steps, all or none, and numbers the steps from 1.
    ///
    /// A job without an ID gets one from its place, such as `order-17-3-2` for the second job of step
    /// 3. Starting the workflow again therefore adds nothing while the queue remembers it, even with
    /// other payloads.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if there is no job, and the errors of
    ///   ``add(_:toStep:)``.
    @discardableResult
    public func start(_ steps: [Step]) async throws -> Queue.Receipt {
        var jobs: [JobDraft] = []
        for (number, step) in zip(1..., steps) {
            for (position, given) in zip(1..., step.jobs) {
                var job: JobDraft = try place(given, inStep: number)
                job.options.id = job.givenID ?? "\(name)-\(number)-\(position)"
                jobs.append(job)
            }
        }
        guard !jobs.isEmpty else {
            throw WiberError(.invalidArgument, "A workflow needs at least one job.")
        }
        return try await send(jobs)
    }

    /// Adds jobs to one step, all or none.
    ///
    /// Separate requests must arrive in the order of their steps. To make your own retry safe, give
    /// each job a ``PublishOptions/id`` that includes the workflow's name.
    ///
    /// - Throws: ``WiberError/Code/conflict`` if a later step has started or a job was canceled,
    ///   ``WiberError/Code/full`` if the workflows have used up their memory,
    ///   ``WiberError/Code/invalidArgument`` if a job names another key, workflow or step, and the
    ///   errors of ``Queue/add(contentsOf:)``.
    @discardableResult
    public func add(_ jobs: [JobDraft], toStep step: Int) async throws -> Queue.Receipt {
        try await send(jobs.map { try place($0, inStep: step) })
    }

    /// Returns a job with the workflow's key and name, and with a step.
    func place(_ given: JobDraft, inStep step: Int) throws -> JobDraft {
        var job: JobDraft = given
        job.key = job.key ?? key
        job.options.workflow = job.options.workflow ?? name
        job.options.step = job.options.step ?? step
        let hasKey: Bool =
            key.flatMap { key in job.subject?.parts(between: ".").contains(key) } ?? true
        guard hasKey, job.key == key, job.options.workflow == name, job.options.step == step else {
            throw WiberError(
                .invalidArgument,
                "A job for step \(step) of workflow \(name) names another key, workflow or step."
            )
        }
        return job
    }

    private func send(_ jobs: [JobDraft]) async throws -> Queue.Receipt {
        if key == nil { try await checkQueueHasNoKeys() }
        return try await queue.add(contentsOf: jobs)
    }

    /// A queue with keys would take each kind for a key, and start all steps at once.
    private func checkQueueHasNoKeys() async throws {
        do {
            _ = try await page(from: Int(Int32.max))
        } catch let error as WiberError where error.code == .permissionDenied {
            return  // Adding jobs needs no permission to read them.
        }
    }
}
