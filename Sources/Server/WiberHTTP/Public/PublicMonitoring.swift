import HTTPTypes
import Hummingbird
import Synchronization
import WiberBase
import WiberManagementAPI

/// Answers requests for a ``PublicPage``, within limits that no other request shares.
///
/// Health probes wait for the shard in the same line as the pages, and clients need
/// `client_memory`. Callers without credentials must be able to use up neither.
final class PublicMonitoring: Sendable {
    /// Counts a response until it is freed, whether or not it was sent.
    private final class Reservation: Sendable {
        let owner: PublicMonitoring
        let size: Int

        init(_ owner: PublicMonitoring, size: Int) {
            self.owner = owner
            self.size = size
        }

        deinit { owner.release(size) }
    }

    // Together, the queues leave about half of `RequestLimit`'s places for strangers to logins.
    private let local = PacedQueue(runningMax: 1, waitingMax: 64)
    private let remote = PacedQueue(runningMax: 2, waitingMax: 64)
    private let unsentBytes = Mutex(0)
    private let unsentBytesMax: Int

    /// `unsentBytesMax` limits all large responses that their clients have not read yet.
    init(unsentBytesMax: Int = 32 << 20) { self.unsentBytesMax = unsentBytesMax }

    /// Returns the public part of the page that `answer` makes from the permitted parameters.
    ///
    /// - Throws: ``APIFailure``, or the error of `answer`.
    func respond(
        with page: PublicPage,
        to parameters: PublicPage.Parameters,
        _ answer: (PublicPage.Parameters) async throws -> [UInt8]
    ) async throws -> Response {
        let permitted = parameters.filter { page.parameters.contains($0.name) }
        let queue = page.asksOtherNodes ? remote : local
        let reduced = try await queue.run { () async throws -> [UInt8]? in
            let full = try await answer(permitted)
            return page.reduce(full)
        }
        guard let bytes = reduced else {
            throw APIFailure(.badReply, "Internal error: the page is not JSON.")
        }
        let size = bytes.count
        var response = Response.json(bytes)
        guard size > BodyBudget.smallSize else { return response }
        guard reserve(size) else { throw PacedQueue.busy }
        let (body, reservation) = (response.body, Reservation(self, size: size))
        let connection = HTTPConnection.current
        response.body = ResponseBody(contentLength: size) { writer in
            try await body.write(writer)
            try await connection?.waitUntilWritable()
            withExtendedLifetime(reservation) {}
        }
        return response
    }

    /// A single response may exceed the limit, or it could never be sent.
    private func reserve(_ size: Int) -> Bool {
        unsentBytes.withLock { unsent -> Bool in
            guard unsent == 0 || unsent + size <= unsentBytesMax else { return false }
            unsent += size
            return true
        }
    }

    private func release(_ size: Int) { unsentBytes.withLock { $0 -= size } }
}
