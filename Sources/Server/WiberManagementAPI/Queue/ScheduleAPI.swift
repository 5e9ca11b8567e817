/// The routes for the schedules of job queues.
package struct ScheduleAPI: Sendable {
    package let list = Route<NoBody, ScheduleListDocument>(
        .get,
        "/api/queues/{name}/schedules",
        "Lists a queue's schedules.",
        access: .readAccount,
        query: [RouteParameter("after", .text, "The `next` of the last page.")]
    )
    package let set = Route<ScheduleConfig, ScheduleDocument>(
        .post,
        "/api/queues/{name}/schedules/{schedule}",
        "Creates or replaces a schedule.",
        access: .manage
    )
    package let pause = Route<EmptyRequest, ScheduleDocument>(
        .post,
        "/api/queues/{name}/schedules/{schedule}/pause",
        "Pauses a schedule.",
        access: .manage
    )
    package let resume = Route<EmptyRequest, ScheduleDocument>(
        .post,
        "/api/queues/{name}/schedules/{schedule}/resume",
        "Resumes a paused schedule.",
        access: .manage
    )
    package let delete = Route<NoBody, ScheduleDocument>(
        .delete,
        "/api/queues/{name}/schedules/{schedule}",
        "Deletes a schedule.",
        access: .manage
    )
}
