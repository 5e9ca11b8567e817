import Logging
import Synchronization
import WiberClient
import WiberPeerProtocol

/// Turns the errors of a remote into problems, and logs one of them every ten seconds.
final class FailureLog: Sendable {
    private let remote: String
    private let logger: Logger
    private let loggedAt = Mutex<ContinuousClock.Instant?>(nil)

    private static let pause = Duration.seconds(10)

    init(of remote: String, _ logger: Logger) { (self.remote, self.logger) = (remote, logger) }

    func problem(after error: any Error) -> OriginStatus.Problem {
        if isDue() {
            logger.warning(
                "cannot read from a remote",
                metadata: ["remote": "\(remote)", "why": "\(error)"]
            )
        }
        return Self.problem(for: error)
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
        case .authenticationFailed?, .tlsFailed?, .permissionDenied?, .invalidArgument?: .denied
        case _: .unreachable
        }
    }
}
