import HTTPTypes
import Hummingbird
import WiberBase
import WiberNIO
import WiberNode

/// Counts large request bodies against `client_memory`, and refuses them when it is used up.
struct BodyBudget: RouterMiddleware {
    typealias Context = BasicRequestContext

    /// Bodies up to this size are always accepted; the limit on connections bounds their total.
    static let smallSize = 64 << 10
    /// The size that a body of unknown length is assumed to have; no route reads more of it.
    private static let chunkedSizeMax = 8 << 20

    /// The most bytes of a request's body that are counted, and that a route may therefore read.
    static func limit(of request: Request) -> Int {
        request.headers[.transferEncoding] == nil ? MessageSize.responseMax : chunkedSizeMax
    }

    /// The answer while `client_memory` has no space for another large body.
    static var refusal: Response {
        .failure(
            .overloaded,
            "Too many large requests are in progress. Try again in a moment, or raise"
                + " client_memory."
        )
    }

    let host: ShardHost

    func handle(
        _ request: Request,
        context: BasicRequestContext,
        next: (Request, BasicRequestContext) async throws -> Response
    ) async throws -> Response {
        let announced = request.headers[.contentLength].flatMap { Int($0) } ?? 0
        let isChunked = request.headers[.transferEncoding] != nil
        // An object is streamed, so only a window of it is in memory.
        let isStreamed = context.endpointPath == ObjectRoutes.path
        let most = isStreamed ? Self.chunkedSizeMax : Self.limit(of: request)
        let size = min(isChunked ? .max : announced, most)
        // The routes that are open to everyone read no large body.
        guard size > Self.smallSize, HTTPConnection.current?.isAdmitted == true else {
            return try await next(request, context)
        }
        let account = Caller.current.ownAccount
        guard try await host.inspect({ $0.reserveHTTPBody(size, in: account) }) else {
            return Self.refusal
        }
        let result: Result<Response, any Error>
        do {
            result = .success(try await next(request, context))
        } catch {
            result = .failure(error)
        }
        try await host.inspect { $0.releaseHTTPBody(size, in: account) }
        return try result.get()
    }
}
