import Logging
import Synchronization
import WiberClient
import WiberPeerProtocol
import WiberShardContext

/// Turns the errors of reads into replies, and logs one of them every ten seconds.
final class FailureLog: Sendable {
    private let logger: Logger
    private let loggedAt = Mutex<ContinuousClock.Instant?>(nil)

    private static let pause = Duration.seconds(10)

    init(_ logger: Logger) { self.logger = logger }

    /// Returns the reply to a read that has failed.
    func reply(to read: RemoteRead, after error: any Error) -> OriginReply {
        let problem =
            error is DomainChannel.NotConnected ? .unknownRemote : Self.problem(for: error)
        // The copy's own report says everything about these two.
        if problem != .missing, problem != .unknownRemote, isDue() {
            logger.warning(
                "cannot read from a remote",
                metadata: [
                    "remote": "\(read.remote)", "stream": "\(read.stream)", "why": "\(error)",
                ]
            )
        }
        return OriginReply(request: read.request.request, problem: problem)
    }

    private func isDue() -> Bool {
        loggedAt.withLock { loggedAt in
            guard loggedAt.map({ $0 + Self.pause <= .now }) != false else { return false }
            loggedAt = .now
            return true
        }
    }

    static func problem(for error: any Error) -> OriginStatus.Problem {
        switch (error as? WiberError)?.code {
        case .topicNotFound?: .missing
        case .authenticationFailed?, .tlsFailed?, .permissionDenied?, .invalidArgument?: .denied
        case .tooLarge?: .tooLarge
        case _: .unreachable
        }
    }
}
