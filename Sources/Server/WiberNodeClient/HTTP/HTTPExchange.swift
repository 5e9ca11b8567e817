import AsyncHTTPClient
import Glibc
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import WiberClient

/// The connection of one HTTP request, which closes when this object is released.
///
/// It applies the timeouts, and translates the errors of AsyncHTTPClient into ``ClientError``.
final class HTTPExchange: Sendable {
    private final class Progress: Sendable {
        let hasConnected = Atomic(false)
    }

    private let address: String
    /// In seconds.
    private let timeout: Int
    /// Not shared, because a shared pool fails all waiting requests when one cannot connect.
    private let client: HTTPClient
    private let progress: Progress

    init(with address: ServerAddress, timeout: Int, _ configuration: HTTPClient.Configuration) {
        let progress = Progress()
        var configuration = configuration
        // The type of an error does not tell whether the request may have been sent.
        configuration.http1_1ConnectionDebugInitializer = { channel in
            progress.hasConnected.store(true, ordering: .releasing)
            return channel.eventLoop.makeSucceededVoidFuture()
        }
        self.address = "\(address)"
        self.timeout = timeout
        self.progress = progress
        client = HTTPClient(eventLoopGroup: NodeHTTPClient.eventLoops, configuration: configuration)
    }

    deinit { client.shutdown { _ in } }

    /// Sends the request, and waits for the headers of the response.
    ///
    /// `uploadTime` extends the timeout, in seconds.
    func start(_ request: HTTPClientRequest, uploadTime: Int) async throws -> HTTPClientResponse {
        do {
            return try await client.execute(request, timeout: .seconds(Int64(timeout + uploadTime)))
        } catch {
            throw translated(error)
        }
    }

    /// Waits for the next part of the response's body, and returns `nil` at its end.
    func next(of body: inout HTTPClientResponse.Body.AsyncIterator) async throws -> ByteBuffer? {
        // The library's read timeout would also count the time in which the caller is busy, such as
        // a backup that writes to a slow pipe.
        let timer = client.eventLoopGroup.any().scheduleTask(in: .seconds(Int64(timeout))) {
            [client] in client.shutdown { _ in }
        }
        defer { timer.cancel() }
        do {
            return try await body.next()
        } catch {
            throw translated(error)
        }
    }

    private func translated(_ error: any Error) -> any Error {
        if Task.isCancelled { return CancellationError() }
        if let problem = HandshakeProblem(tlsError: error) {
            return ClientError(problem, at: "https://\(address)")
        }
        guard progress.hasConnected.load(ordering: .acquiring) else {
            return ClientError.unreachable(
                address: address,
                reason: NodeHTTPClient.reason(for: error)
            )
        }
        switch error {
        case let error as HTTPClientError where error == .deadlineExceeded || error == .cancelled:
            return ClientError.timeout(address: address, seconds: timeout)
        case let error as HTTPParserError where error != .invalidEOFState:
            return ClientError.unexpected("not an HTTP response")
        case _: return ClientError.closed(address: address)
        }
    }
}

extension NodeHTTPClient {
    /// Why a connection failed, in the words of the operating system.
    package static func reason(for error: any Error) -> String {
        let timeouts: [HTTPClientError] = [
            .connectTimeout, .deadlineExceeded, .getConnectionFromPoolTimeout,
        ]
        switch error {
        case let error as NIOConnectionError:
            let cause = error.connectionErrors.last?.error ?? error.dnsAError ?? error.dnsAAAAError
            return cause.map(reason) ?? "The host has no address"
        case let error as SocketAddressError.UnknownHost: return error.errorDescription
        case let error as IOError: return String(cString: strerror(error.errnoCode))
        case let error as HTTPClientError where timeouts.contains(error):
            return String(cString: strerror(ETIMEDOUT))
        // Its full description would repeat an invalid Authorization header.
        case let error as HTTPClientError: return error.shortDescription
        case _: return "\(error)"
        }
    }
}
