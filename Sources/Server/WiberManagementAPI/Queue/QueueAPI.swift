package import WiberConsumer
package import WiberJetStream

/// The routes for job queues, and for their jobs and keys.
package struct QueueAPI: Sendable {
    private static let key = RouteParameter("key", .text, "The job's key, if the queue has keys.")
    private static let task = RouteParameter(
        "task",
        .flag,
        "Adds the task of Celery or Dramatiq, if the user may read the payload."
    )
    private static let created = RouteParameter(
        "created",
        .text,
        "The job's `created`, which leaves out all other jobs with its ID."
    )

    package let list = Route<NoBody, QueueList>(
        .get,
        "/api/queues",
        "Lists the job queues with their counts.",
        access: .readAccount,
        options: .paged
    )
    package let info = Route<NoBody, QueueDocument>(
        .get,
        "/api/queues/{name}",
        "Returns the counts of a queue's jobs.",
        access: .readAccount
    )
    package let create = Route<QueueCreation, Done>(
        .post,
        "/api/queues",
        "Creates a job queue, or completes a partly created one.",
        access: .manage
    )
    package let settings = Route<NoBody, QueueSettingList>(
        .get,
        "/api/queues/{name}/settings",
        "Returns a queue's settings.",
        access: .readAccount
    )
    package let edit = Route<QueueEdit, Done>(
        .patch,
        "/api/queues/{name}",
        "Changes some settings of a queue, and keeps all others.",
        access: .manage,
        query: RouteParameter.confirmation,
        edit: "QueueEdit"
    )
    package let series = Route<NoBody, SeriesHistory>(
        .get,
        "/api/queues/{name}/series",
        "Returns the recent rates and waiting times of a queue's jobs.",
        access: .readAccount,
        query: RouteParameter.series
    )
    package let delete = Route<NoBody, Done>(
        .delete,
        "/api/queues/{name}",
        "Deletes a queue with all its jobs and schedules.",
        access: .manage
    )
    package let purge = Route<JobPurgeRequest, QueuePurge>(
        .post,
        "/api/queues/{name}/purge",
        "Removes the jobs of one key, or of all keys.",
        access: .manage,
        reply: QueuePurge.table,
        options: .lengthy
    )
    package let pause = Route<PauseRequest, Done>(
        .post,
        "/api/queues/{name}/pause",
        "Starts no further jobs of a queue.",
        access: .manage
    )
    package let resume = Route<EmptyRequest, Done>(
        .post,
        "/api/queues/{name}/resume",
        "Resumes a paused queue.",
        access: .manage
    )
    package let cancelMany = Route<JobFilter, JobChangeCounts>(
        .post,
        "/api/queues/{name}/cancel",
        "Cancels the jobs that have a state, a key or both.",
        access: .manage,
        options: .lengthy
    )
    package let retryMany = Route<JobFilter, JobChangeCounts>(
        .post,
        "/api/queues/{name}/retry",
        "Retries the jobs that have a state, a key or both.",
        access: .manage,
        options: .lengthy
    )
    package let moves = Route<NoBody, MoveTasks>(
        .get,
        "/api/queues/{name}/moves",
        "Lists the last move tasks of a dead-letter queue.",
        access: .readAccount,
        endpoint: .moveList,
        reply: MoveTasks.table
    )
    package let startMove = Route<NewMoveTask, MoveTask>(
        .post,
        "/api/queues/{name}/moves",
        "Starts to move the jobs of a dead-letter queue to their sources, or to one queue.",
        access: .manage,
        endpoint: .moveStart,
        reply: MoveTask.table
    )
    package let cancelMove = Route<EmptyRequest, MoveTask>(
        .post,
        "/api/queues/{name}/moves/{id}/cancel",
        "Cancels a move task, unless it has ended.",
        access: .manage,
        endpoint: .moveCancel,
        reply: MoveTask.table
    )
    package let add = Route<NewJob, JobReceipt>(
        .post,
        "/api/queues/{name}/jobs",
        "Adds a job.",
        access: .write
    )
    package let jobs = Route<NoBody, JobPage>(
        .get,
        "/api/queues/{name}/jobs",
        "Lists the jobs in one state.",
        access: .readAccount,
        reply: JobPage.table,
        query: [
            RouteParameter(
                "state",
                .choice([
                    "blocked", "delayed", "waiting", "running", "retrying", "dead", "done",
                    "canceled",
                ]),
                "The state, which is `waiting` by default. Finished jobs come newest first."
            ),
            RouteParameter("key", .text, "Lists only the jobs of this key."),
            RouteParameter("from", .unsigned, "The `next` of the last page."),
            RouteParameter("limit", .unsigned, "From 1 to 256 jobs."),
            QueueAPI.task,
        ]
    )
    package let job = Route<NoBody, JobStatus>(
        .get,
        "/api/queues/{name}/jobs/{id}",
        "Returns a job's state, with its progress or its result.",
        access: .readAccount,
        reply: JobStatus.table,
        query: [
            QueueAPI.key, QueueAPI.created,
            RouteParameter("wait", .text, "The longest wait for the job's end, up to 2m."),
            QueueAPI.task,
        ]
    )
    package let message = Route<NoBody, StoredMessage>(
        .get,
        "/api/queues/{name}/jobs/{id}/message",
        "Returns a job's subject, headers and payload.",
        access: .readAccount,
        query: [QueueAPI.key, QueueAPI.created]
    )
    package let cancel = Route<EmptyRequest, JobStatus>(
        .post,
        "/api/queues/{name}/jobs/{id}/cancel",
        "Cancels a job.",
        access: .write,
        reply: JobStatus.table,
        query: [QueueAPI.key, QueueAPI.created]
    )
    package let retry = Route<EmptyRequest, JobStatus>(
        .post,
        "/api/queues/{name}/jobs/{id}/retry",
        "Makes a job due now, or sends a dead one back.",
        access: .write,
        reply: JobStatus.table,
        query: [QueueAPI.key, QueueAPI.created]
    )
    package let skip: Route<EmptyRequest, JobStatus> = Route(
        .post,
        "/api/queues/{name}/jobs/{id}/skip",
        "Lets a job's workflow go on without it.",
        access: .write,
        reply: JobStatus.table,
        query: [QueueAPI.key, QueueAPI.created]
    )
    package let reschedule = Route<DelayChange, JobStatus>(
        .post,
        "/api/queues/{name}/jobs/{id}/reschedule",
        "Gives a job another due time.",
        access: .write,
        reply: JobStatus.table,
        query: [QueueAPI.key, QueueAPI.created]
    )
    package let erase = Route<EmptyRequest, JobStatus>(
        .post,
        "/api/queues/{name}/jobs/{id}/erase",
        "Removes a job, and erases its payload and errors from every disk.",
        access: .manage,
        reply: JobStatus.table,
        query: [QueueAPI.key]
    )
    package let workers = Route<NoBody, WorkerPage>(
        .get,
        "/api/queues/{name}/workers",
        "Lists up to 100 of a queue's workers with their jobs.",
        access: .readAccount,
        endpoint: .queueWorkers,
        reply: WorkerPage.table,
        query: [RouteParameter("offset", .unsigned, "The number of workers to skip.")]
    )
    package let keys = Route<NoBody, KeyReport>(
        .get,
        "/api/queues/{name}/keys",
        "Lists the keys that have the most waiting jobs.",
        access: .readAccount,
        endpoint: .consumerKeys,
        reply: KeyReport.table,
        keepsType: true
    )
    package let keyInfo = Route<NoBody, KeyStatus>(
        .get,
        "/api/queues/{name}/keys/{key}",
        "Returns a key's limits and counts.",
        access: .readAccount,
        endpoint: .keyInfo,
        reply: KeyStatus.table
    )
    package let pauseKey = Route<EmptyRequest, KeyStatus>(
        .post,
        "/api/queues/{name}/keys/{key}/pause",
        "Starts no further jobs of a key.",
        access: .manage,
        endpoint: .keyPause,
        reply: KeyStatus.table
    )
    package let resumeKey = Route<EmptyRequest, KeyStatus>(
        .post,
        "/api/queues/{name}/keys/{key}/resume",
        "Resumes a paused key.",
        access: .manage,
        endpoint: .keyResume,
        reply: KeyStatus.table
    )
    package let limitKey = Route<QueueKeyLimits, KeyStatus>(
        .post,
        "/api/queues/{name}/keys/{key}/limit",
        "Gives a key limits or a weight of its own.",
        access: .manage,
        endpoint: .keyLimit,
        reply: KeyStatus.table
    )
}
