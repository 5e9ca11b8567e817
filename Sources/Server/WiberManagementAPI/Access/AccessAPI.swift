import WiberAuth

/// The routes for logins, users and sessions.
package struct AccessAPI: Sendable {
    package let status = Route<NoBody, LoginStatus>(
        .get,
        "/api/login",
        "Says whether a login is required, and describes the current user.",
        access: .open,
        options: .monitoring
    )
    package let login = Route<LoginRequest, LoginSession>(
        .post,
        "/api/login",
        "Opens a session.",
        access: .open,
        options: .harmless
    )
    package let logout = Route<EmptyRequest, Done>(
        .post,
        "/api/logout",
        "Ends the session.",
        access: .open,
        options: .harmless
    )
    package let link = Route<EmptyRequest, LoginLink>(
        .post,
        "/api/login/link",
        "Creates a link that logs one browser in as the current user.",
        access: .passOnLogin,
        options: .harmless
    )
    package let startSignIn = Route<NoBody, NoBody>(
        .get,
        "/api/login/start",
        "Redirects a browser to an identity provider.",
        access: .open,
        query: [RouteParameter("provider", .unsigned, "The ID of the provider.")],
        options: .unpublished
    )
    package let finishSignIn = Route<NoBody, NoBody>(
        .get,
        "/api/login/callback",
        "Opens a session for a browser that returns from an identity provider.",
        access: .open,
        query: [
            RouteParameter("code", .text, "The authorization code."),
            RouteParameter("state", .text, "The value that identifies the attempt."),
            RouteParameter("iss", .text, "The issuer."),
            RouteParameter("error", .text, "The reason for a refusal."),
        ],
        options: .unpublished
    )
    package let tickets = Route<NoBody, [String]>(
        .get,
        "/api/login/nodes/{name}",
        "Lists the digests of the tickets that this node sends to another node.",
        access: .open,
        options: .unpublished
    )
    package let users = Route<NoBody, UserListing>(
        .get,
        "/api/users",
        "Lists the users, with their roles, permissions and connections.",
        access: .inspectAccount,
        query: [RouteParameter("search", .text, "Lists only the names that contain this text.")],
        options: [.paged, .allAccounts]
    )
    package let user = Route<NoBody, UserEntry>(
        .get,
        "/api/users/{name}",
        "Describes a stored user, or else a user of the configuration file.",
        access: .inspectAccount
    )
    package let addUser = Route<UserCreation, UserChangeResult>(
        .post,
        "/api/users",
        "Stores a new user in the cluster.",
        access: .manageUsers
    )
    package let addUsers = Route<UserBatch, UserChangeResult>(
        .post,
        "/api/user-batches",
        "Stores several new users, or none if one is refused.",
        access: .manageUsers
    )
    package let editUser = Route<UserEdit, UserChangeResult>(
        .patch,
        "/api/users/{name}",
        "Changes the credential, the role or the permissions of a stored user.",
        access: .manageUsers
    )
    package let removeUser = Route<NoBody, UserChangeResult>(
        .delete,
        "/api/users/{name}",
        "Removes a stored user, and closes its connections.",
        access: .manageUsers
    )
    package let removeUsers = Route<UserRemoval, UserChangeResult>(
        .post,
        "/api/user-removals",
        "Removes several stored users, or none if one is refused.",
        access: .manageUsers
    )
    package let connected = Route<NoBody, [UserEntry]>(
        .get,
        "/api/connected",
        "Lists the users that are connected to this node.",
        access: .inspectCluster,
        query: [
            .onlyAccount,
            RouteParameter("first", .text, "The first stored user to list, as `ACCOUNT NAME`."),
            RouteParameter("last", .text, "The last one. The others count as the user `*`."),
            RouteParameter("search", .text, "A text that the names in that range must contain."),
        ],
        options: [.betweenNodes, .unpublished]
    )
    package let nodeConnected = Route<NoBody, [UserEntry]>(
        .get,
        "/api/nodes/{name}/connected",
        "Lists the users that are connected to a node.",
        access: .inspectCluster,
        query: [.onlyAccount],
        options: .unpublished
    )
}

extension RouteAccess {
    /// Passes the user's login on to a browser.
    fileprivate static let passOnLogin = Self(role: .reader, scope: .shared, isAudited: true)
    /// Changes the stored users of one account.
    static let manageUsers = Self(role: .admin, scope: .account, isAudited: true)
    /// Shows the users of one account, and their permissions.
    fileprivate static let inspectAccount = Self(role: .operator, scope: .account, isAudited: false)
    /// Shows the users of all accounts, and their permissions.
    fileprivate static let inspectCluster = Self(role: .operator, scope: .cluster, isAudited: false)
}
