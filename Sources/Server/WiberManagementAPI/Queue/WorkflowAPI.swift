package import WiberJetStream

/// The routes for the workflows of a job queue.
package struct WorkflowAPI: Sendable {
    private static let key: RouteParameter = RouteParameter(
        "key",
        .text,
        "The workflow's key, if the queue has keys."
    )
    private static let from: RouteParameter = RouteParameter(
        "from",
        .unsigned,
        "The `next` of the last page."
    )

    package let list: Route<NoBody, WorkflowPage> = Route(
        .get,
        "/api/queues/{name}/workflows",
        "Lists a queue's workflows, oldest first.",
        access: .readAccount,
        reply: WorkflowPage.table,
        query: [
            RouteParameter(
                "state",
                .choice(WorkflowFilter.allCases.map(\.rawValue)),
                "The state, which is `all` by default."
            ),
            RouteParameter("key", .text, "Lists only the workflows of this key."),
            WorkflowAPI.from,
            RouteParameter("limit", .unsigned, "From 1 to 256 workflows."),
        ]
    )
    package let info: Route<NoBody, WorkflowStatus> = Route(
        .get,
        "/api/queues/{name}/workflows/{workflow}",
        "Returns a workflow's state, with its steps and its first failed jobs.",
        access: .readAccount,
        reply: WorkflowStatus.table,
        query: [
            WorkflowAPI.key,
            RouteParameter("wait", .text, "The longest wait while it is `running`, up to 2m."),
            RouteParameter("from", .unsigned, "The lowest step to list."),
        ]
    )
    package let results: Route<NoBody, JobPage> = Route(
        .get,
        "/api/queues/{name}/workflows/{workflow}/results",
        "Lists a workflow's finished jobs with their results, in the order of their ends.",
        access: .readAccount,
        reply: JobPage.table,
        query: [
            WorkflowAPI.key,
            RouteParameter("step", .unsigned, "Lists only the jobs of this step."),
            WorkflowAPI.from,
            RouteParameter("limit", .unsigned, "From 1 to 256 jobs."),
        ]
    )
    package let retry: Route<EmptyRequest, JobChangeCounts> = Route(
        .post,
        "/api/queues/{name}/workflows/{workflow}/retry",
        "Sends a workflow's dead jobs back.",
        access: .manage,
        query: [WorkflowAPI.key],
        options: .lengthy
    )
    package let skip: Route<EmptyRequest, JobChangeCounts> = Route(
        .post,
        "/api/queues/{name}/workflows/{workflow}/skip",
        "Lets a workflow go on without its dead and missing jobs.",
        access: .manage,
        query: [WorkflowAPI.key],
        options: .lengthy
    )
    package let cancel: Route<EmptyRequest, JobChangeCounts> = Route(
        .post,
        "/api/queues/{name}/workflows/{workflow}/cancel",
        "Cancels a workflow's jobs, apart from those that run always and are not dead.",
        access: .manage,
        query: [WorkflowAPI.key],
        options: .lengthy
    )
}
