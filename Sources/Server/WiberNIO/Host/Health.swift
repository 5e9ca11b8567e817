import Dispatch
import NIOCore
import WiberNode

/// The kinds of health checks.
///
/// Each includes `live`, and the last two include `accepting`.
public enum HealthCheck: Sendable {
    /// The event loop and the storage respond. A failure calls for a restart.
    case live
    /// The node accepts clients: it is not shutting down.
    case accepting
    /// The node has started and can serve clients, even if some topics are unavailable.
    case serving
    /// Every replica on the node is intact and has a leader.
    case healthy
}

/// Answers health checks in bounded time, whatever state the shard is in.
public struct Health: Sendable {
    /// How long a check waits for the shard, in seconds.
    private static let timeoutSeconds = 2

    private let host: ShardHost

    /// Creates the checks for a host.
    public init(of host: ShardHost) { self.host = host }

    /// The reason why the storage counts as hung, or `nil` if it does not.
    public var storageProblem: String? { host.watchdog.storageProblem }

    /// Returns the reason why a check fails, or `nil` if it passes.
    public func problem(_ check: HealthCheck) async -> String? {
        if let storageProblem { return storageProblem }
        let stuck = "the node's event loop is not responding"
        let delay = host.watchdog.loopDelay
        guard check != .live else { return delay >= Watchdog.hungTicks ? stuck : nil }
        // Requests must not pile up behind a stuck loop.
        guard delay <= Self.timeoutSeconds else { return stuck }
        let (answers, answer) = AsyncStream.makeStream(of: String?.self)
        // Not through `inspect`, where the check would queue behind expensive monitoring pages.
        host.loop.execute {
            switch check {
            case .live, .accepting: answer.yield(host.core.reasonForLeaving)
            case .serving: answer.yield(host.core.servingProblem())
            case .healthy: answer.yield(host.core.readiness())
            }
        }
        DispatchQueue.global().asyncAfter(deadline: .now() + .seconds(Self.timeoutSeconds)) {
            answer.yield(stuck)
        }
        for await problem in answers { return problem }
        return stuck
    }
}
