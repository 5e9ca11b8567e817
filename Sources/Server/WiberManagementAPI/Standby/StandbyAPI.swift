/// The routes for the standby.
package struct StandbyAPI: Sendable {
    private static let promotion = [
        RouteParameter("keep_users", .flag, "Promotes although the stored users may be outdated.")
    ]

    package let status = Route<NoBody, StandbyProgress>(
        .get,
        "/api/standby",
        "Returns the progress of the account's standby.",
        access: .readAccount
    )
    package let start = Route<StandbyStart, Done>(
        .post,
        "/api/standby",
        "Makes the account follow a remote.",
        access: .manage
    )
    package let stop = Route<NoBody, Done>(
        .delete,
        "/api/standby",
        "Stops following the primary, and keeps the topics.",
        access: .manage
    )
    package let promote = Route<EmptyRequest, Done>(
        .post,
        "/api/standby/promote",
        "Promotes all standby topics, without checking the primary or the lag.",
        access: .manage,
        query: StandbyAPI.promotion
    )
    package let role = Route<NoBody, StandbyRole>(
        .get,
        "/api/standby/role",
        "Returns the account's role and its saved topics.",
        access: .readAccount
    )
    package let links = Route<NoBody, LinkReport>(
        .get,
        "/api/standby/links",
        "Makes every node try each server of the account's remotes, as a standby would.",
        access: .readAccount
    )
    package let linksPart = Route<NoBody, LinkReport>(
        .get,
        "/api/standby/links/part",
        "Makes this node try each server of an account's remotes.",
        access: .readCluster,
        query: [RouteParameter("of", .text, "The account.")],
        options: [.betweenNodes, .unpublished]
    )
    package let changeRole = Route<RoleChange, StandbyRole>(
        .post,
        "/api/standby/role",
        "Starts a change of the account's role.",
        access: .manage,
        query: StandbyAPI.promotion
    )
}
