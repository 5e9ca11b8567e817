import Hummingbird
import Synchronization

/// Bounds the requests in progress, except for health probes.
///
/// A request outlives a displaced connection, so the limit on connections does not bound them.
final class RequestLimit: RouterMiddleware, Sendable {
    typealias Context = BasicRequestContext

    private static let requestsMax = 1_024
    private let running = Atomic(0)

    func handle(
        _ request: Request,
        context: BasicRequestContext,
        next: (Request, BasicRequestContext) async throws -> Response
    ) async throws -> Response {
        guard !HealthRoutes.paths.contains(request.uri.path) else {
            return try await next(request, context)
        }
        let count = running.add(1, ordering: .relaxed).newValue
        defer { running.subtract(1, ordering: .relaxed) }
        guard count <= Self.requestsMax else {
            return .error(.tooManyRequests, "Too many requests are in progress. Try again.")
        }
        return try await next(request, context)
    }
}
