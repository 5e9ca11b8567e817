import Hummingbird

/// Bounds the requests in progress, except for health probes.
///
/// A request outlives a displaced connection, so the limit on connections does not bound them.
struct RequestLimit: RouterMiddleware {
    typealias Context = BasicRequestContext

    private let admitted = CallLimit(1_024)
    /// Requests without credentials have a limit of their own, and cannot use up the other.
    private let strangers = CallLimit(256)

    func handle(
        _ request: Request,
        context: BasicRequestContext,
        next: (Request, BasicRequestContext) async throws -> Response
    ) async throws -> Response {
        guard !HealthRoutes.paths.contains(request.uri.path) else {
            return try await next(request, context)
        }
        let limit = HTTPConnection.current?.isAdmitted == true ? admitted : strangers
        return try await limit.respond { try await next(request, context) }
    }
}
