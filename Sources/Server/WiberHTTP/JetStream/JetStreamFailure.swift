import Hummingbird

/// A failed request about consumers or streams, as the HTTP client is to see it.
struct JetStreamFailure: Error, Equatable {
    let status: HTTPResponse.Status
    let text: String

    init(_ status: HTTPResponse.Status, _ text: String) {
        self.status = status
        self.text = text
    }

    /// Returns the response of `body`, or the error response for a failure or an invalid body.
    static func responding(_ body: () async throws -> Response) async throws -> Response {
        do {
            return try await body()
        } catch let failure as JetStreamFailure {
            return .error(failure.status, failure.text)
        } catch let error as AdminRoutes.BadBody {
            return .error(.badRequest, error.text)
        }
    }
}
