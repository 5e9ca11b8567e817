import HTTPTypes
package import Hummingbird
import NIOCore
package import WiberNodeClient

extension Response {
    /// Whether a request moves a file or lasts until the client ends it, so it cannot be buffered.
    package static func needsRelay(_ request: Request) -> Bool {
        let parts = request.uri.path.split(separator: "/")
        return parts.count == 4 && parts.starts(with: ["api", "objects"])
            && (request.method == .get || request.method == .put)
            || request.method == .get && parts == ["api", "subscribe"]
    }

    /// Passes a request to a node and its response back, each at the pace of its reader.
    ///
    /// The request can be sent to another node after ``ClientError/unreachable(address:reason:)``.
    package static func relaying(
        _ request: Request,
        with client: NodeHTTPClient
    ) async throws -> Response {
        let length = request.headers[.contentLength].flatMap { Int64($0) }
        // The node would take such a request for an empty upload.
        guard request.method != .put || length != nil else { return .withoutLength }
        let (demands, demand) = AsyncStream<Void>.makeStream()
        let (parts, supply) = AsyncThrowingStream<ByteBuffer, any Error>.makeStream()
        // The HTTP client reads in a task of its own, which an early response does not wait for.
        // Only a child task has surely stopped reading when the server reads the connection again.
        async let reading: Void = read(request, on: demands, into: supply)
        let body = request.method == .put ? length.map { Upload(parts, demand, length: $0) } : nil
        // SAFETY: After this function has returned, only the response's body reads the answer.
        nonisolated(unsafe) let answer: NodeResponse
        do {
            let method = request.method.rawValue
            answer = try await client.send(method, request.uri.string, streaming: body)
        } catch {
            demand.finish()
            await reading
            throw error
        }
        demand.finish()
        await reading
        guard (200...599).contains(answer.status) else {
            throw ClientError.unexpected("HTTP \(answer.status)")
        }
        var headers = HTTPFields()
        for name in [HTTPField.Name.contentType, .contentLength, .contentDisposition] {
            headers[name] = answer.header(name.rawName)
        }
        return Response(
            status: HTTPResponse.Status(code: answer.status),
            headers: headers,
            body: ResponseBody { writer in
                while let part = try await answer.next() {
                    try await writer.write(ByteBuffer(bytes: part))
                }
                try await writer.finish(nil)
            }
        )
    }

    private static func read(
        _ request: Request,
        on demands: AsyncStream<Void>,
        into supply: AsyncThrowingStream<ByteBuffer, any Error>.Continuation
    ) async {
        // A body that ends before its length makes the HTTP client close the connection.
        defer { supply.finish() }
        var waiting = demands.makeAsyncIterator()
        guard await waiting.next() != nil else { return }
        var parts = request.body.makeAsyncIterator()
        while let part = try? await parts.next() {
            supply.yield(part)
            guard await waiting.next() != nil else { return }
        }
    }
}
