import WiberBase
package import WiberJetStream

extension QueueCall<WorkflowPage> {
    /// Asks for a page of the workflows of one key, or of all keys; `query` must select workflows.
    package static func workflows(_ query: JobQuery, key: String?, in queue: String) throws -> Self
    {
        try Self(.jobList, queue, key, payload: JobQuery.table.encode(query), WorkflowPage.table)
    }
}

extension QueueCall<WorkflowStatus> {
    /// Asks for the status of the workflow that `request` names, after its `wait` if it has one.
    package static func workflow(
        _ request: JobRequest,
        key: String?,
        in queue: String
    ) throws -> Self {
        try Self(
            .jobInfo,
            queue,
            key,
            payload: JobRequest.table.encode(request),
            WorkflowStatus.table
        )
    }
}

extension QueueCall<JobStatus> {
    /// Skips one job, which the server refuses unless it is a part of the workflow.
    package static func skip(
        job id: String,
        of workflow: String,
        key: String?,
        in queue: String
    ) throws -> Self {
        var request: JobRequest = JobRequest()
        request.id = id
        request.workflow = workflow
        request.skips = true
        let payload: [UInt8] = JobRequest.table.encode(request)
        return try Self(.jobCancel, queue, key, payload: payload, JobStatus.table)
    }
}

extension QueueCall<JobPage> {
    /// Asks for a page of the finished jobs of the workflow that `request` names.
    package static func results(
        _ request: JobRequest,
        key: String?,
        in queue: String
    ) throws -> Self {
        var query: JobRequest = request
        query.wantsResults = true
        return try Self(
            .jobInfo,
            queue,
            key,
            payload: JobRequest.table.encode(query),
            JobPage.table
        )
    }
}
