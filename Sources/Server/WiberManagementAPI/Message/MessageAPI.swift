/// The routes for publishing, reading and deleting messages.
package struct MessageAPI: Sendable {
    package let store = Route<OutgoingMessage, StoreReceipt>(
        .post,
        "/api/topics/{name}/messages",
        "Stores a message in a topic.",
        access: .write
    )
    package let history = Route<NoBody, MessagePage>(
        .get,
        "/api/topics/{name}/history",
        "Returns one page of a topic's messages, by default the newest.",
        access: .readAccount,
        query: [
            RouteParameter("from", .unsigned, "The first sequence."),
            RouteParameter("before", .unsigned, "The sequence before which the page ends."),
            RouteParameter("since", .text, "The earliest time, in RFC 3339 format."),
            RouteParameter("limit", .unsigned, "From 1 to 200 messages. The default is 50."),
            RouteParameter("subject", .text, "A filter, which may have wildcards."),
        ]
    )
    package let search = Route<NoBody, SearchPage>(
        .get,
        "/api/topics/{name}/search",
        "Searches a topic's messages, one page at a time.",
        access: .readAccount,
        query: [
            RouteParameter("text", .text, "The text to find, of at most 1,024 bytes."),
            RouteParameter("in", .choice(["all", "payload", "headers"]), "The part to search."),
            RouteParameter("match_case", .flag, "Distinguishes upper and lower case."),
            RouteParameter("subject", .text, "A filter, which may have wildcards."),
            RouteParameter("from", .unsigned, "The lowest sequence."),
            RouteParameter("to", .unsigned, "The highest sequence."),
            RouteParameter("since", .text, "The earliest time, in RFC 3339 format."),
            RouteParameter("until", .text, "The time before which the search ends."),
            RouteParameter("order", .choice(["oldest", "newest"]), "The end at which to start."),
            RouteParameter("limit", .unsigned, "From 1 to 200 matches. The default is 50."),
            RouteParameter("cursor", .text, "The `cursor` of the previous page."),
        ]
    )
    package let read = Route<NoBody, StoredMessage>(
        .get,
        "/api/topics/{name}/messages/{sequence}",
        "Returns the message with a sequence.",
        access: .readAccount
    )
    package let find = Route<NoBody, StoredMessage>(
        .get,
        "/api/topics/{name}/messages",
        "Returns one message by its subject or its time.",
        access: .readAccount,
        query: [
            RouteParameter("last", .text, "Selects the newest message with this subject."),
            RouteParameter("next", .text, "Selects the first message with this subject."),
            RouteParameter("from", .unsigned, "The sequence at which `next` starts."),
            RouteParameter("since", .text, "Selects the first message since this time."),
        ]
    )
    package let payload = Route<NoBody, RawBody>(
        .get,
        "/api/topics/{name}/messages/{sequence}/payload",
        "Returns a message's payload as a file.",
        access: .export
    )
    package let delete = Route<NoBody, MessageDeletion>(
        .delete,
        "/api/topics/{name}/messages/{sequence}",
        "Deletes one message.",
        access: .manage,
        query: [RouteParameter("erase", .flag, "Also erases its bytes from every disk.")],
        options: .lengthy
    )
    package let removed = Route<NoBody, RemovedPage>(
        .get,
        "/api/topics/{name}/removed",
        "Lists the sequences that were deleted from the middle of a topic.",
        access: .readAccount,
        query: [RouteParameter("from", .unsigned, "The first sequence.")]
    )
    package let delayed = Route<NoBody, DelayedPage>(
        .get,
        "/api/topics/{name}/delayed",
        "Lists a topic's delayed messages.",
        access: .readAccount,
        query: [
            RouteParameter("from", .unsigned, "The first ID."),
            RouteParameter("limit", .unsigned, "From 1 to 100 messages. The default is 25."),
        ]
    )
    package let reschedule = Route<DelayChange, DelayReceipt>(
        .post,
        "/api/topics/{name}/delayed/{sequence}",
        "Gives a delayed message another due time, and a new ID.",
        access: .manage
    )
    package let cancel = Route<NoBody, DelayReceipt>(
        .delete,
        "/api/topics/{name}/delayed/{sequence}",
        "Deletes a delayed message.",
        access: .manage
    )
    package let publish = Route<OutgoingMessage, Done>(
        .post,
        "/api/publish",
        "Publishes a core NATS message.",
        access: .manage
    )
    package let request = Route<OutgoingMessage, RequestResult>(
        .post,
        "/api/request",
        "Sends a core NATS request, and waits for the first reply.",
        access: .manage,
        query: [
            RouteParameter("timeout_ms", .unsigned, "From 1 to 30000. The default is 5000."),
            RouteParameter("inbox_prefix", .text, "The subject below which the reply arrives."),
        ]
    )
    package let subscribe = Route<NoBody, RawBody>(
        .get,
        "/api/subscribe",
        "Streams the messages of a subject as lines of JSON.",
        access: .export,
        query: [
            RouteParameter(
                "subject",
                .text,
                "The subject, which may have wildcards.",
                isRequired: true
            ),
            RouteParameter("seconds", .unsigned, "The time after which the stream ends."),
        ]
    )
}
