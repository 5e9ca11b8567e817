import HTTPTypes
import Hummingbird
import WiberManagementAPI

/// The row of the route that the router has matched, so that no spelling of a path avoids its rules.
struct MatchedRoute: Sendable {
    /// The method and the path of the row, or `NotFound`.
    let name: String
    let access: RouteAccess
    let options: RouteRow.Options

    init(_ request: Request, _ context: BasicRequestContext) {
        let method = request.method == .head ? .get : request.method
        self.init(context.endpointPath.map { "\(method.rawValue) \($0)" })
    }

    /// `name` is `nil` if no route matches.
    ///
    /// A handler without a row would be only for admins.
    init(_ name: String?) {
        guard let name else {
            self.name = "NotFound"
            access = .readShared
            options = .monitoring
            return
        }
        self.name = name
        // A probe must not wait while the table of all rows is built.
        let row = HealthRoutes.rows.first { $0.name == name } ?? API.rows[name]
        access = row?.access ?? .administer
        options = row?.options ?? []
    }
}
