import HTTPTypes
import Hummingbird
import WiberBase
import WiberNIO
import WiberNode

/// Counts large responses against `client_memory` until they are sent.
///
/// Otherwise each of a thousand clients that do not read could keep megabytes in memory.
struct ResponseBudget: RouterMiddleware {
    typealias Context = BasicRequestContext

    /// Ends a reservation when the response is freed, whether or not it was sent.
    private final class Reservation: Sendable {
        let host: ShardHost
        let size: Int
        let account: AccountName

        init(_ host: ShardHost, size: Int, in account: AccountName) {
            self.host = host
            self.size = size
            self.account = account
        }

        deinit {
            Task { [host, size, account] in
                try? await host.inspect { $0.releaseHTTPBody(size, in: account) }
            }
        }
    }

    let host: ShardHost

    func handle(
        _ request: Request,
        context: BasicRequestContext,
        next: (Request, BasicRequestContext) async throws -> Response
    ) async throws -> Response {
        var response = try await next(request, context)
        // Only a request that has changed nothing can be refused afterwards. The routes that are
        // open to everyone answer with the console's files, which exist only once.
        guard request.method == .get, let size = response.body.contentLength,
            size > BodyBudget.smallSize, let connection = HTTPConnection.current,
            connection.isAdmitted
        else { return response }
        let account = Caller.current.ownAccount
        guard try await host.inspect({ $0.reserveHTTPBody(size, in: account) }) else {
            return BodyBudget.refusal
        }
        let (body, reservation) = (response.body, Reservation(host, size: size, in: account))
        response.body = ResponseBody(contentLength: size) { writer in
            try await body.write(writer)
            try await connection.waitUntilWritable()
            withExtendedLifetime(reservation) {}
        }
        return response
    }
}
