package import WiberConsumer
import WiberJetStream

/// The routes for consumers.
package struct ConsumerAPI: Sendable {
    package let listAll = Route<NoBody, ConsumerList>(
        .get,
        "/api/consumers",
        "Lists the consumers of all topics.",
        access: .readAccount,
        query: [
            RouteParameter("search", .text, "A text that the topic's name must contain.")
        ],
        options: [.monitoring, .paged]
    )
    package let list = Route<NoBody, ConsumerList>(
        .get,
        "/api/topics/{name}/consumers",
        "Lists a topic's consumers.",
        access: .readAccount,
        options: [.monitoring, .paged]
    )
    package let info = Route<NoBody, ConsumerDocument>(
        .get,
        "/api/topics/{name}/consumers/{consumer}",
        "Returns a consumer's settings and state.",
        access: .readAccount,
        options: .monitoring
    )
    package let keys = Route<NoBody, KeyReport>(
        .get,
        "/api/topics/{name}/consumers/{consumer}/keys",
        "Lists the keys that have the most waiting messages.",
        access: .readAccount,
        reply: KeyReport.table,
        keepsType: true
    )
    package let create = Route<ConsumerCreation, Done>(
        .post,
        "/api/topics/{name}/consumers",
        "Creates a durable consumer.",
        access: .manage
    )
    package let edit = Route<ConsumerUpdate, Done>(
        .patch,
        "/api/topics/{name}/consumers/{consumer}",
        "Changes some settings of a consumer, and keeps all others.",
        access: .manage,
        query: RouteParameter.confirmation,
        edit: "ConsumerUpdate"
    )
    package let delete = Route<NoBody, Done>(
        .delete,
        "/api/topics/{name}/consumers/{consumer}",
        "Deletes a consumer.",
        access: .manage
    )
    package let pause = Route<PauseRequest, Done>(
        .post,
        "/api/topics/{name}/consumers/{consumer}/pause",
        "Pauses a consumer.",
        access: .manage
    )
    package let resume = Route<EmptyRequest, Done>(
        .post,
        "/api/topics/{name}/consumers/{consumer}/resume",
        "Resumes a paused consumer.",
        access: .manage
    )
    package let planReset = Route<NoBody, ResetPlan>(
        .get,
        "/api/topics/{name}/consumers/{consumer}/reset",
        "Returns the effect of a reset, and changes nothing.",
        access: .readAccount,
        query: [
            RouteParameter("sequence", .unsigned, "The sequence of the next message."),
            RouteParameter("time", .text, "An age such as 1h, or an RFC 3339 time."),
            RouteParameter(
                "position",
                .choice(["first", "end"]),
                "The start or the end of the topic."
            ),
        ]
    )
    package let reset = Route<ResetRequest, ResetPlan>(
        .post,
        "/api/topics/{name}/consumers/{consumer}/reset",
        "Makes a consumer continue at another message.",
        access: .manage
    )
    package let redrive = Route<RedriveSelection, RedriveResult>(
        .post,
        "/api/topics/{name}/consumers/{consumer}/redrive",
        "Sends a consumer's dead letters back to it.",
        access: .manage
    )
    package let unacked = Route<NoBody, UnackedList>(
        .get,
        "/api/topics/{name}/consumers/{consumer}/unacked",
        "Lists a consumer's unacknowledged messages.",
        access: .readAccount,
        query: [
            RouteParameter(
                "from",
                .unsigned,
                "The first sequence, or the `next` of the last page."
            ),
            RouteParameter("limit", .unsigned, "From 1 to 256 messages. The default is 100."),
        ]
    )
    package let retry = Route<EmptyRequest, Done>(
        .post,
        "/api/topics/{name}/consumers/{consumer}/unacked/{sequence}/retry",
        "Delivers an unacknowledged message again.",
        access: .manage
    )
    package let terminate = Route<TerminateRequest, Done>(
        .post,
        "/api/topics/{name}/consumers/{consumer}/unacked/{sequence}/terminate",
        "Gives up on an unacknowledged message.",
        access: .manage
    )
}
