/// The routes for topics, their sources and their placement.
package struct TopicAPI: Sendable {
    private static let selector = [
        RouteParameter("remote", .text, "Chooses a source by its remote or domain."),
        RouteParameter("filter", .text, "Chooses a source by its filter."),
    ]

    package let list = Route<NoBody, [TopicReport]>(
        .get,
        "/api/topics",
        "Lists the topics, sorted by name.",
        access: .readAccount,
        query: [
            RouteParameter("search", .text, "Lists only the topics that match this text."),
            RouteParameter("all", .flag, "Confirms first that the node's list is current."),
        ],
        options: [.monitoring, .paged, .allAccounts]
    )
    package let info = Route<NoBody, TopicReport>(
        .get,
        "/api/topics/{name}",
        "Returns a topic's settings and state.",
        access: .readAccount,
        options: .monitoring
    )
    package let settings = Route<NoBody, [SettingDescription]>(
        .get,
        "/api/topic-settings",
        "Describes the settings that a topic can have.",
        access: .readShared,
        options: .monitoring
    )
    package let create = Route<TopicCreation, Done>(
        .post,
        "/api/topics",
        "Creates a topic.",
        access: .manage
    )
    package let update = Route<TopicEdit, Done>(
        .patch,
        "/api/topics/{name}",
        "Changes a topic's settings.",
        access: .manage,
        query: RouteParameter.confirmation,
        edit: "TopicEdit"
    )
    package let delete = Route<NoBody, Done>(
        .delete,
        "/api/topics/{name}",
        "Deletes a topic and all its messages.",
        access: .manage
    )
    package let transfer = Route<TopicTransfer, Done>(
        .post,
        "/api/topics/{name}/transfer",
        "Makes another replica the topic's leader.",
        access: .manage
    )
    package let move = Route<TopicMove, Done>(
        .post,
        "/api/topics/{name}/move",
        "Moves a topic's replicas to other nodes.",
        access: .manage
    )
    package let replicas = Route<TopicReplicaCount, Done>(
        .post,
        "/api/topics/{name}/replicas",
        "Changes a topic's number of replicas.",
        access: .manage
    )
    package let purge = Route<TopicPurge, Done>(
        .post,
        "/api/topics/{name}/purge",
        "Deletes a topic's messages, or some of them.",
        access: .manage,
        options: .lengthy
    )
    package let activate = Route<EmptyRequest, TopicActivation>(
        .post,
        "/api/topics/{name}/activate",
        "Activates a parked or saved topic.",
        access: .manage
    )
    package let promote = Route<MirrorPromotion, Done>(
        .post,
        "/api/topics/{name}/promote",
        "Turns a mirror into an ordinary topic.",
        access: .manage
    )
    package let addSource = Route<SourceRequest, Done>(
        .post,
        "/api/topics/{name}/sources",
        "Adds a source to a topic.",
        access: .manage
    )
    package let editSource = Route<SourceRequest, Done>(
        .patch,
        "/api/topics/{name}/sources/{source}",
        "Changes a source.",
        access: .manage,
        query: TopicAPI.selector + RouteParameter.confirmation,
        example: #"{"filter":"orders.eu.>"}"#
    )
    package let removeSource = Route<NoBody, Done>(
        .delete,
        "/api/topics/{name}/sources/{source}",
        "Stops copying from a source, and keeps its messages.",
        access: .manage,
        query: TopicAPI.selector + RouteParameter.confirmation
    )
    package let remotes = Route<NoBody, RemoteList>(
        .get,
        "/api/remotes",
        "Lists the account's remotes, and checks each of them.",
        access: .readAccount
    )
}
