import AsyncHTTPClient
import NIOCore
import NIOHTTP1

/// An HTTP response whose body is read on demand, and only once.
///
/// The connection closes when the response is released.
package final class NodeResponse {
    /// The largest body that is read into memory, in bytes.
    ///
    /// It fits a message of 64 MiB in base64.
    package static let bodyMax = 96 << 20

    /// The HTTP status code.
    package let status: Int
    private let headers: HTTPHeaders
    private let exchange: HTTPExchange
    private var body: HTTPClientResponse.Body.AsyncIterator

    init(_ response: HTTPClientResponse, of exchange: HTTPExchange) {
        status = Int(response.status.code)
        headers = response.headers
        body = response.body.makeAsyncIterator()
        self.exchange = exchange
    }

    /// The first value of a header, whose name is not case-sensitive.
    package func header(_ name: String) -> String? { headers.first(name: name) }

    /// Reads the next part of a body of any length, and returns `nil` at its end.
    ///
    /// - Throws: ``ClientError`` if the server stops sending, or closes before the end.
    package func next() async throws -> [UInt8]? {
        let part = try await exchange.next(of: &body)
        // A cancelled read must not look like the end of the body.
        try Task.checkCancellation()
        return part.map { Array(buffer: $0) }
    }

    /// Reads the whole body.
    ///
    /// - Throws: ``ClientError``, also if the body has more than `limit` bytes.
    package func bytes(limit: Int = bodyMax) async throws -> [UInt8] {
        var bytes: [UInt8] = []
        while let part = try await next() {
            guard part.count <= limit - bytes.count else {
                throw ClientError.unexpected("more than \(limit) bytes")
            }
            bytes += part
        }
        return bytes
    }

    /// Reads the whole body as UTF-8, within the limit of ``bytes(limit:)``.
    package func text() async throws -> String {
        String(decoding: try await bytes(), as: UTF8.self)
    }
}
