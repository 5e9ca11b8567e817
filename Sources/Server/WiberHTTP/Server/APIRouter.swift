package import HTTPTypes
package import Hummingbird
package import WiberBase
package import WiberManagementAPI
import WiberNodeClient

/// A router that accepts handlers only for the rows of ``API``.
///
/// A handler reports a failure by throwing ``APIFailure``, or the error of a client.
package struct APIRouter {
    private let router: Router<BasicRequestContext>

    package init(_ router: Router<BasicRequestContext>) { self.router = router }

    /// The rows that have a handler.
    var rows: [RouteRow] { router.routes.compactMap { API.rows[$0.description] } }

    /// Adds a handler that returns the route's reply.
    package func on<Body, Reply: Document>(
        _ route: Route<Body, Reply>,
        _ answer: @escaping @Sendable (APICall<Body>) async throws -> Reply
    ) {
        respond(to: route) { .json(try await answer($0).json) }
    }

    /// Adds a handler whose reply is encoded already, is no JSON, or needs headers.
    package func respond<Body, Reply>(
        to route: Route<Body, Reply>,
        _ answer: @escaping @Sendable (APICall<Body>) async throws -> Response
    ) {
        respond(toRow: route.row, answer)
    }

    /// Adds a handler that serves many rows, and so cannot know their types.
    func respond<Body>(
        toRow row: RouteRow,
        _ answer: @escaping @Sendable (APICall<Body>) async throws -> Response
    ) {
        let method = HTTPRequest.Method(row.method.rawValue) ?? .get
        router.on(RouterPath(row.path), method: method) { request, context -> Response in
            do {
                return try await answer(APICall(request: request, context: context))
            } catch {
                guard let failure = ClientError(reporting: error)?.failure else { throw error }
                return .failure(failure, isChange: row.method != .get)
            }
        }
    }
}

extension Response {
    /// An error response with the status that belongs to its code.
    package static func failure(_ failure: APIFailure, isChange: Bool = false) -> Response {
        json(failure.json, status: HTTPResponse.Status(code: failure.status(isChange: isChange)))
    }

    /// An error response, whose status follows from the code unless it is given.
    package static func failure(
        _ code: ErrorCode,
        _ text: String,
        status: HTTPResponse.Status? = nil
    ) -> Response {
        var response = failure(APIFailure(code, text))
        response.status = status ?? response.status
        return response
    }

    /// One page of a list that has `total` entries.
    static func page(_ bytes: [UInt8], total: Int) -> Response {
        var response = json(bytes)
        if let name = HTTPField.Name("X-Total-Count") { response.headers[name] = "\(total)" }
        return response
    }
}
