extension Queue {
    /// The acknowledgement of a request that adds many jobs.
    public struct Receipt: Sendable, Hashable {
        /// The number of new jobs, without the ``replaced`` ones.
        public internal(set) var added: Int = 0
        /// The number of jobs that the queue already had, which a retry by the client can also cause.
        public internal(set) var duplicates: Int = 0
        /// The number of jobs that have taken the place of another.
        public internal(set) var replaced: Int = 0
        /// The IDs with which the jobs were sent, in the order of the request.
        ///
        /// ``Queue/job(_:key:)`` takes them, unless the queue gives each job a UUID in its place.
        public internal(set) var ids: [String] = []
    }

    /// Adds up to 1,000 jobs or 8 MiB, all or none, and waits until they are stored.
    ///
    /// Each job without a ``PublishOptions/id`` gets a random one. The queue leaves out the jobs that
    /// it already has, so the client repeats the request after a failover, unless a job has turned
    /// ``PublishOptions/retries`` off. Before you repeat it yourself, give each job an ID.
    ///
    /// - Throws: ``WiberError/Code/tooLarge``, ``WiberError/Code/alreadyExists`` if two of the jobs
    ///   have one ID, and the errors of ``JetStream/publish(_:_:headers:options:)``. With
    ///   ``WiberError/mayBeStored``, the queue has either all jobs or none.
    @discardableResult
    public func add(contentsOf jobs: [JobDraft]) async throws -> Receipt {
        try requireWiber()
        guard !jobs.isEmpty else { return Receipt() }
        var (batch, receipt): (AtomicBatch, Receipt) = (AtomicBatch(), Receipt())
        for job in jobs {
            var (subject, options): (String, PublishOptions) = try address(job)
            let id: String = job.givenID ?? UniqueID.make()
            options.id = id
            batch.add(subject, job.payload, headers: job.headers, options: options)
            receipt.ids.append(try options.applied(to: job.headers).jobID ?? id)
        }
        let effect: JetStream.Effect =
            jobs.allSatisfy(\.options.retries) ? .repeatableWrite : .singleWrite
        guard let counts = try await store(batch, effect).batch, counts.all == jobs.count,
            counts.replaced <= counts.all - counts.duplicates
        else { throw WiberError.partialBatch }
        receipt.added = counts.all - counts.duplicates - counts.replaced
        receipt.duplicates = counts.duplicates
        receipt.replaced = counts.replaced
        return receipt
    }

    /// Returns a job's subject, and options with which no other topic stores it.
    func address(_ job: JobDraft) throws -> (subject: String, options: PublishOptions) {
        try Self.validate(job.key)
        guard job.subject == nil || job.kind == nil else {
            throw WiberError(.invalidArgument, "A job has both a subject and a kind. Remove one.")
        }
        var options: PublishOptions = job.options
        options.expectedTopic = name
        let tokens: [String] = [name, job.key, job.kind].compactMap { $0 }
        return (job.subject ?? tokens.joined(separator: "."), options)
    }

    private func store(
        _ batch: AtomicBatch,
        _ effect: JetStream.Effect
    ) async throws -> PublishReceipt {
        do {
            return try await topic.jetStream.store(batch, effect, pipelines: true)
        } catch var error as WiberError where error.serverCode == WiberError.batchesDisabledCode {
            error.message =
                "Cannot add many jobs to \(name) in one request. It must be a job queue, and all"
                + " nodes need version 0.5."
            throw error
        }
    }
}

extension Headers {
    /// The ID that a queue gives a job with these headers, unless it makes its own.
    var jobID: String? {
        self["Wiber-Replace-Id"] ?? self["Wiber-Unique-Id"] ?? self["Nats-Msg-Id"]
    }
}
