import WiberClient
import WiberOperations

/// Repeats a request that waits on the server, through failovers and up to a timeout.
struct LongWait {
    /// The longest wait of one request.
    ///
    /// The client repeats a request after 10 seconds without a response, so this is shorter.
    private static let requestWait = Duration.seconds(5)
    /// How long a request is repeated while the queue has no leader.
    private static let outageMax = Duration.seconds(30)

    let server: WiberClient
    /// `nil` for no limit.
    let timeout: Duration?

    /// Returns the first response that `isFinal`, or the one at the end of the timeout.
    ///
    /// `makeCall` gets the wait of its request, in nanoseconds.
    func run<Reply>(
        _ makeCall: (UInt64) throws -> QueueCall<Reply>,
        until isFinal: (Reply) -> Bool
    ) async throws -> Reply {
        let end = timeout.map { ContinuousClock.now + $0 }
        while true {
            let left = end.map { max($0 - .now, .zero) } ?? Self.outageMax
            let wait = min(left, Self.requestWait)
            let call = try makeCall(UInt64(wait / .nanoseconds(1)))
            // The last repeat needs time for its own wait, and for its response.
            let limit = min(left, Self.outageMax) + wait + Self.requestWait
            let reply = try await call.send(with: server, repeatingFor: limit)
            if isFinal(reply) || end.map({ .now >= $0 }) == true { return reply }
        }
    }
}
