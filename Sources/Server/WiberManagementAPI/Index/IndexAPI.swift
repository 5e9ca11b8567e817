import WiberAuth
package import WiberJSON

/// The routes for the description of the API itself.
package struct IndexAPI: Sendable {
    package let consumerSettings = Route<NoBody, [ConsumerSettingRow]>(
        .get,
        "/api/consumer-settings",
        "Describes the settings that a consumer can have.",
        access: .readShared,
        options: .monitoring
    )
    package let routes = Route<NoBody, RouteIndex>(
        .get,
        "/api/routes",
        "Lists the routes of this node, with their roles.",
        access: .readShared,
        options: .monitoring
    )
    package let openAPI = Route<NoBody, JSONObject>(
        .get,
        "/api/openapi.json",
        "Describes this API in the format of OpenAPI 3.1.",
        access: .readShared,
        options: .monitoring
    )
}

/// The routes that a node serves.
package struct RouteIndex: Document {
    struct Entry: Document {
        let route: String
        @Nullable var role: String?
        let scope: RouteAccess.Scope
    }

    private let routes: [Entry]

    package init(_ rows: [RouteRow]) {
        routes = rows.sorted { $0.name < $1.name }.map {
            Entry(route: $0.name, role: $0.access.role?.name, scope: $0.access.scope)
        }
    }
}
