package import Hummingbird
import NIOCore
import WiberBase

/// Turns a failed request into a JSON error message instead of an empty body.
package struct ErrorsAsJSON: RouterMiddleware {
    package typealias Context = BasicRequestContext

    package init() {}

    package func handle(
        _ request: Request,
        context: BasicRequestContext,
        next: (Request, BasicRequestContext) async throws -> Response
    ) async throws -> Response {
        do {
            return try await next(request, context)
        } catch let error as any HTTPResponseError {
            guard error.status == .notFound else {
                return .failure(
                    .badArguments,
                    "The request failed: \(error.status.reasonPhrase).",
                    status: error.status
                )
            }
            return .failure(
                .noRoute,
                "Not found. Try GET /healthz, /metrics, /varz, /connz, /subsz, /routez, /jsz,"
                    + " /api/cluster, /api/consumers, /api/buckets, /api/topics or"
                    + " /api/topics/<name>."
            )
        } catch {
            return .failure(.unavailable, "The node is shutting down. Try another node.")
        }
    }
}

extension Response {
    /// A response whose body is encoded JSON.
    package static func json(_ bytes: [UInt8], status: HTTPResponse.Status = .ok) -> Response {
        Response(
            status: status,
            headers: [.contentType: "application/json"],
            body: .init(byteBuffer: ByteBuffer(bytes: bytes))
        )
    }
}
