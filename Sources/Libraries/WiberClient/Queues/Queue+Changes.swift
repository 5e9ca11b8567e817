extension Queue {
    /// The result of canceling or retrying many jobs.
    public struct Changes: Sendable, Hashable {
        /// The number of jobs that were canceled, made due or skipped.
        public internal(set) var changed: UInt64 = 0
        /// The number of running jobs that get no further attempt, in addition to ``changed``.
        public internal(set) var canceling: UInt64 = 0
        /// The number of jobs that stay dead, because an unfinished job has their ID.
        public internal(set) var skipped: UInt64 = 0
    }

    /// Cancels the jobs in one state, or in all states if `state` is `nil`.
    ///
    /// Without a key, it cancels the jobs of all keys. After an error, some jobs may be canceled.
    ///
    /// - Throws: The errors of ``Job/status()``.
    @discardableResult
    public func cancelJobs(in state: Job.State?, key: String? = nil) async throws -> Changes {
        try await change("CANCEL", state, key)
    }

    /// Makes the dead, the retrying or the delayed jobs due now.
    ///
    /// If `state` is `nil`, it takes the dead and the retrying jobs. Without a key, it takes the
    /// jobs of all keys. After an error, some jobs may be due.
    ///
    /// - Throws: The errors of ``Job/status()``.
    @discardableResult
    public func retryJobs(in state: Job.State?, key: String? = nil) async throws -> Changes {
        try await change("RETRY", state, key)
    }

    private func change(_ verb: String, _ state: Job.State?, _ key: String?) async throws -> Changes
    {
        let selection: JSON = state.map { ["state": JSON($0.rawValue)] } ?? ["all": true]
        return try await change(verb, selecting: selection, key: key)
    }

    /// Changes the selected jobs page by page.
    func change(_ verb: String, selecting selection: JSON, key: String?) async throws -> Changes {
        try Self.validate(key)
        let endpoint = try endpoint(verb, key: key)
        var query: JSON = selection
        var total = Changes()
        var position: UInt64 = 0
        while true {
            // A repeated page would count too few jobs.
            let page = try await topic.jetStream.call(endpoint, query, .singleWrite)
            total.changed &+= page["changed"].number ?? 0
            total.canceling &+= page["canceling"].number ?? 0
            total.skipped &+= page["skipped"].number ?? 0
            guard let next = page["next"].number, next > position else { return total }
            position = next
            query["from"] = JSON(next)
            query["before"] = page["before"]
        }
    }
}
