/// An operation of the HTTP port for applications.
///
/// The same table matches requests, checks their parameters, and yields the OpenAPI description.
public enum Route: String, CaseIterable, Sendable {
    /// Stores a message.
    case publish
    /// Pulls one message, as the content of the response.
    case next
    /// Pulls several messages, as JSON.
    case pull
    /// Finishes a delivery.
    case ack
    /// Renews the ack wait of a delivery, or the lease of a job.
    case extend
    /// Returns a delivery to its consumer.
    case retry
    /// Hands a job back without using up an attempt.
    case release
    /// Gives a delivery up.
    case terminate
    /// Adds many jobs, all or none.
    case addJobs
    /// Returns the status of a job.
    case getJob
    /// Returns the payload of a job.
    case getJobPayload
    /// Cancels a job.
    case cancelJob
    /// Makes a job due now.
    case retryJob
    /// Gives a job another due time.
    case rescheduleJob
    /// Removes a job, and erases it from the disks.
    case eraseJob
    /// Cancels the jobs that have a state, a key or both.
    case cancelJobs
    /// Makes the jobs that have a state, a key or both due now.
    case retryJobs
    /// Lets a workflow go on without a job.
    case skipJob
    /// Lists the workflows of a queue.
    case listWorkflows
    /// Returns the status of a workflow.
    case getWorkflow
    /// Returns the finished jobs of a workflow.
    case getWorkflowResults
    /// Sends the dead jobs of a workflow back.
    case retryWorkflow
    /// Lets a workflow go on without its failed jobs.
    case skipWorkflow
    /// Cancels a workflow.
    case cancelWorkflow
    /// Pauses a queue.
    case pauseQueue
    /// Resumes a queue.
    case resumeQueue
    /// Returns the keys of a queue that have the largest backlogs.
    case getQueueKeys
    /// Follows a topic.
    case events
    /// Reads a key.
    case getKey
    /// Writes a key.
    case putKey
    /// Deletes a key.
    case deleteKey
    /// Returns the OpenAPI description.
    case describe

    /// The method.
    public var method: String { verb.name.description }

    var verb: RequestHead.Verb {
        switch self {
        case .publish, .next, .pull, .ack, .extend, .retry, .release, .terminate, .cancelJob,
            .retryJob, .rescheduleJob, .eraseJob, .cancelJobs, .retryJobs, .pauseQueue,
            .resumeQueue, .addJobs, .skipJob, .retryWorkflow, .skipWorkflow, .cancelWorkflow:
            .post
        case .getJob, .getJobPayload, .getQueueKeys, .events, .getKey, .describe: .get
        case .listWorkflows, .getWorkflow, .getWorkflowResults: .get
        case .putKey: .put
        case .deleteKey: .delete
        }
    }

    /// The path, in which a final subject or key may contain slashes.
    public var path: String {
        switch self {
        case .publish: "/v1/publish/{subject}"
        case .next, .pull: "/v1/topics/{topic}/consumers/{consumer}/\(rawValue)"
        case .ack, .extend, .retry, .release, .terminate: "/v1/receipts/{receipt}/\(rawValue)"
        case .getJob: "/v1/queues/{queue}/jobs/{id}"
        case .cancelJob: "/v1/queues/{queue}/jobs/{id}/cancel"
        case .retryJob: "/v1/queues/{queue}/jobs/{id}/retry"
        case .getJobPayload: "/v1/queues/{queue}/jobs/{id}/payload"
        case .rescheduleJob: "/v1/queues/{queue}/jobs/{id}/reschedule"
        case .eraseJob: "/v1/queues/{queue}/jobs/{id}/erase"
        case .addJobs: "/v1/queues/{queue}/jobs"
        case .skipJob: "/v1/queues/{queue}/jobs/{id}/skip"
        case .listWorkflows: "/v1/queues/{queue}/workflows"
        case .getWorkflow: "/v1/queues/{queue}/workflows/{name}"
        case .getWorkflowResults: "/v1/queues/{queue}/workflows/{name}/results"
        case .retryWorkflow: "/v1/queues/{queue}/workflows/{name}/retry"
        case .skipWorkflow: "/v1/queues/{queue}/workflows/{name}/skip"
        case .cancelWorkflow: "/v1/queues/{queue}/workflows/{name}/cancel"
        case .cancelJobs: "/v1/queues/{queue}/cancel"
        case .retryJobs: "/v1/queues/{queue}/retry"
        case .pauseQueue: "/v1/queues/{queue}/pause"
        case .resumeQueue: "/v1/queues/{queue}/resume"
        case .getQueueKeys: "/v1/queues/{queue}/keys"
        case .events: "/v1/topics/{topic}/events"
        case .getKey, .putKey, .deleteKey: "/v1/buckets/{bucket}/keys/{key}"
        case .describe: "/openapi.json"
        }
    }

    /// The parameters that the query may have.
    public var parameters: [QueryParameter] {
        switch self {
        case .next: [.wait, .lease, .id, .worker, .group, .pin]
        case .pull: [.max, .wait, .lease, .id, .worker, .group, .pin]
        case .extend: [.lease, .worker]
        case .ack: [.result]
        case .release, .retry: [.delay, .reason]
        case .terminate: [.reason]
        case .getJob: [.key, .wait]
        case .getJobPayload, .cancelJob, .retryJob, .eraseJob: [.key]
        case .rescheduleJob: [.key, .delay]
        case .cancelJobs, .retryJobs: [.state, .key]
        case .listWorkflows: [.state, .key, .from, .limit]
        case .getWorkflow: [.key, .wait, .from]
        case .getWorkflowResults: [.key, .step, .from, .limit]
        case .skipJob, .retryWorkflow, .skipWorkflow, .cancelWorkflow: [.key]
        case .pauseQueue: [.duration]
        case .events: [.subject, .from, .lastEventID, .accessToken]
        case .deleteKey: [.purge]
        case .publish, .getKey, .putKey, .resumeQueue, .getQueueKeys, .addJobs, .describe: []
        }
    }

    /// Whether the request may have a body: a message, jobs, a result, progress or an error.
    public var takesBody: Bool {
        self == .publish || self == .putKey || self == .ack || self == .extend || self == .retry
            || self == .release || self == .terminate || self == .addJobs
    }
}

/// A parameter in the query of a URL.
public enum QueryParameter: String, CaseIterable, Sendable {
    /// The time for which a pull waits.
    case wait
    /// The most messages of a pull.
    case max
    /// The time for which a worker may keep a job.
    case lease
    /// The ID with which a pull can be repeated.
    case id
    /// The name under which a queue lists the worker.
    case worker
    /// The priority group of a pull.
    case group
    /// The ID of a pinned client.
    case pin
    /// The time until the next delivery, or the new due time of a job.
    case delay
    /// The reason for a retry, a release or a termination.
    case reason
    /// The kind of a job's result, if it is not JSON.
    case result
    /// The key of a job.
    case key
    /// The state of the jobs to change, or of the workflows to list.
    case state
    /// The length of a pause.
    case duration
    /// A filter of an event stream, which may be repeated.
    case subject
    /// The start of an event stream, or of a page.
    case from
    /// The most entries of a page.
    case limit
    /// The step of a workflow.
    case step
    /// The place at which an event stream resumes, unless the header states one.
    case lastEventID = "last_event_id"
    /// A bearer token, for clients that cannot set a header (RFC 6750 §2.3).
    case accessToken = "access_token"
    /// Whether a deletion also removes the key's history.
    case purge
}
