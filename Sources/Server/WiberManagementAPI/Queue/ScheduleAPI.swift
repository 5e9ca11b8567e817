package import WiberJetStream

/// The routes for the schedules of job queues.
package struct ScheduleAPI: Sendable {
    package let list = Route<NoBody, SchedulePage>(
        .get,
        "/api/queues/{name}/schedules",
        "Lists a queue's schedules, with their last runs.",
        access: .readAccount,
        endpoint: .scheduleList,
        reply: SchedulePage.table,
        query: [RouteParameter("after", .text, "The `next` of the last page.")]
    )
    package let set = Route<ScheduleConfig, ScheduleInfo>(
        .post,
        "/api/queues/{name}/schedules/{schedule}",
        "Creates or replaces a schedule.",
        access: .manage,
        endpoint: .scheduleCreate,
        reply: ScheduleInfo.table
    )
    package let edit = Route<ScheduleEdit, Done>(
        .patch,
        "/api/queues/{name}/schedules/{schedule}",
        "Changes some settings of a schedule, and keeps all others.",
        access: .manage,
        edit: "ScheduleEdit"
    )
    package let pause = Route<EmptyRequest, ScheduleInfo>(
        .post,
        "/api/queues/{name}/schedules/{schedule}/pause",
        "Pauses a schedule.",
        access: .manage,
        endpoint: .schedulePause,
        reply: ScheduleInfo.table
    )
    package let resume = Route<EmptyRequest, ScheduleInfo>(
        .post,
        "/api/queues/{name}/schedules/{schedule}/resume",
        "Resumes a paused schedule.",
        access: .manage,
        endpoint: .scheduleResume,
        reply: ScheduleInfo.table
    )
    package let run = Route<EmptyRequest, JobStatus>(
        .post,
        "/api/queues/{name}/schedules/{schedule}/run",
        "Adds a run of a schedule now, and returns its job.",
        access: .manage,
        endpoint: .scheduleRun,
        reply: JobStatus.table
    )
    package let delete = Route<NoBody, ScheduleInfo>(
        .delete,
        "/api/queues/{name}/schedules/{schedule}",
        "Deletes a schedule.",
        access: .manage,
        endpoint: .scheduleDelete,
        reply: ScheduleInfo.table
    )
}
