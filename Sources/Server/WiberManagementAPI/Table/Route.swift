package import WiberAuth
package import WiberJetStream

/// One operation of the management API, with the types of its request body and its reply.
///
/// Only this target can create a route, so no handler and no request exists without a row of ``API``.
package struct Route<Body: Decodable & Sendable, Reply: Sendable>: AnyRoute {
    package let row: RouteRow

    /// Creates a route; the body of an `edit`, which has that name, may also say what was read.
    init(
        _ method: RouteRow.Method,
        _ path: String,
        _ summary: String,
        access: RouteAccess,
        query: [RouteParameter] = [],
        options: RouteRow.Options = [],
        example: String? = nil,
        edit: String? = nil
    ) where Reply: Decodable {
        row = RouteRow(
            method: method,
            path: path,
            summary: summary,
            access: access,
            query: options.contains(.paged) ? query + RouteParameter.paging : query,
            options: options,
            endpoint: nil,
            request: Body.self as? any RequestDocument.Type,
            example: example ?? (Body.self as? any RequestDocument.Type)?.example,
            body: {
                guard let edit, let fields = Schema(Body.self).fields else {
                    return Schema(Body.self)
                }
                return .named(edit, .object(fields + [.init(RouteRow.expectedField, .map(.any))]))
            },
            reply: { Schema(Reply.self) }
        )
    }

    /// Creates a route whose reply is a response of the JetStream API, with the fields of `table`.
    ///
    /// A route with an `endpoint` needs no handler. The reply has the response's `type` only if
    /// `keepsType` is set.
    init(
        _ method: RouteRow.Method,
        _ path: String,
        _ summary: String,
        access: RouteAccess,
        endpoint: Endpoint? = nil,
        reply table: FieldTable<Reply>,
        keepsType: Bool = false,
        query: [RouteParameter] = [],
        options: RouteRow.Options = []
    ) {
        precondition(!options.contains(.paged), "\(path) has the pages of the JetStream API")
        let request = Body.self as? any RequestDocument.Type
        row = RouteRow(
            method: method,
            path: path,
            summary: summary,
            access: access,
            query: query,
            options: options,
            endpoint: endpoint,
            request: request,
            example: request?.example,
            body: { Schema(Body.self) },
            reply: { Schema(type: table.type).adding(keepsType ? [.responseType] : []) },
            keepsType: keepsType
        )
    }
}

/// A route with any types.
package protocol AnyRoute: Sendable {
    /// The route's description.
    var row: RouteRow { get }
}

/// The description of a route.
package struct RouteRow: Sendable {
    /// An HTTP method.
    package enum Method: String, Sendable {
        case get = "GET"
        case post = "POST"
        case put = "PUT"
        case patch = "PATCH"
        case delete = "DELETE"
    }

    /// The properties that only some routes have.
    package struct Options: OptionSet, Sendable {
        /// The route changes nothing, starts no process, and reveals no message and no log line.
        package static let monitoring = Options(rawValue: 1 << 0)
        /// The route takes `offset` and `limit`, and states the list's length in `X-Total-Count`.
        package static let paged = Options(rawValue: 1 << 1)
        /// The route serves other nodes or the console itself, and is not in the OpenAPI document.
        package static let unpublished = Options(rawValue: 1 << 2)
        /// Only `wiber cluster up` serves the route, and no node does.
        package static let launcherOnly = Options(rawValue: 1 << 3)
        /// Another node may fetch the route with a ticket, in place of a user's credentials.
        package static let betweenNodes = Options(rawValue: 1 << 4)
        /// A user who oversees the cluster may ask for all accounts, with `account=*`.
        package static let allAccounts = Options(rawValue: 1 << 5)
        /// The route changes nothing in the cluster, so a read-only console may use it.
        package static let harmless = Options(rawValue: 1 << 6)
        /// The route deletes messages, and may take up to an hour to answer.
        package static let lengthy = Options(rawValue: 1 << 7)

        package let rawValue: UInt8

        package init(rawValue: UInt8) { self.rawValue = rawValue }
    }

    /// The field in the body of an edit that has the values which its client has read.
    package static let expectedField = "expected"

    package let method: Method
    /// The path, with its arguments in braces, such as `/api/topics/{name}`.
    package let path: String
    /// One sentence that says what the route does.
    package let summary: String
    package let access: RouteAccess
    /// The parameters of the query, apart from `account`, which follows from the scope.
    package let query: [RouteParameter]
    package let options: Options
    /// The request about a queue that the route passes on; `nil` if the route has a handler.
    package let endpoint: Endpoint?
    /// The type that checks the body; `nil` if there is no body, or the handler checks it.
    package let request: (any RequestDocument.Type)?
    let example: String?
    let body: @Sendable () -> Schema
    let reply: @Sendable () -> Schema
    /// Whether a reply from the JetStream API keeps its field `type`.
    package var keepsType = false

    /// The method and the path, such as `GET /api/topics/{name}`.
    package var name: String { "\(method.rawValue) \(path)" }

    /// The names of the path's arguments, in order.
    package var arguments: [String] {
        path.split(separator: "/").filter { $0.hasPrefix("{") }
            .map { String($0.dropFirst().dropLast()) }
    }

    /// Returns the path and the query of a request, and leaves out the parameters that are `nil`.
    package func target(_ values: [String] = [], query given: [String: String?] = [:]) -> String {
        precondition(values.count == arguments.count, "\(name) has other arguments")
        var values = values.makeIterator()
        let segments = path.split(separator: "/").map {
            $0.hasPrefix("{") ? values.next()?.inURL ?? "" : String($0)
        }
        let pairs = given.compactMapValues(\.self).map { "\($0.key)=\($0.value.inURL)" }.sorted()
        return "/" + segments.joined(separator: "/")
            + (pairs.isEmpty ? "" : "?" + pairs.joined(separator: "&"))
    }
}

/// The access that a route requires once authentication is on.
package struct RouteAccess: Equatable, Sendable {
    /// The part of the cluster that a route reveals or changes.
    package enum Scope: String, NamedCases {
        /// Nothing that belongs to an account.
        case shared
        /// One account, in which the route acts with the caller's permissions.
        case account
        /// The nodes, or all accounts, so the user must oversee the cluster.
        case cluster
    }

    /// Needs no credentials.
    static let open = RouteAccess(role: nil, scope: .shared, isAudited: false)
    /// Reads nothing that belongs to an account.
    package static let readShared = RouteAccess(role: .reader, scope: .shared, isAudited: false)
    /// Reads one account.
    static let readAccount = RouteAccess(role: .reader, scope: .account, isAudited: false)
    /// Reads the nodes, or all accounts.
    static let readCluster = RouteAccess(role: .reader, scope: .cluster, isAudited: false)
    /// Takes bulk data out of one account.
    static let export = RouteAccess(role: .reader, scope: .account, isAudited: true)
    /// Writes messages in one account.
    static let write = RouteAccess(role: .operator, scope: .account, isAudited: false)
    /// Manages the topics, consumers and sessions of one account.
    static let manage = RouteAccess(role: .operator, scope: .account, isAudited: true)
    /// Changes the cluster.
    package static let administer = RouteAccess(role: .admin, scope: .cluster, isAudited: true)

    /// The lowest role that may use the route; `nil` if it needs no credentials.
    package let role: Role?
    package let scope: Scope
    /// Whether permitted requests go to the audit log, as refused ones always do.
    package let isAudited: Bool
}

/// A parameter in the query of a URL.
package struct RouteParameter: Sendable {
    static let confirmation = [
        RouteParameter("confirm", .flag, "Allows a change that can delete data.")
    ]
    static let paging = [
        RouteParameter("offset", .unsigned, "The number of entries to skip."),
        RouteParameter("limit", .unsigned, "The maximum number of entries."),
    ]

    package let name: String
    package let schema: Schema
    let summary: String
    let isRequired: Bool

    init(_ name: String, _ schema: Schema, _ summary: String, isRequired: Bool = false) {
        self.name = name
        self.schema = schema
        self.summary = summary
        self.isRequired = isRequired
    }
}
