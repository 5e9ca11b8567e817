import WiberAuth
package import WiberBase
import WiberShardContext

/// Counts and logs refusals, at a rate that cannot flood the logs, and audits JetStream changes.
///
/// All clients share that rate, so it does not apply to the audit log, which limits each user.
package final class AccessLog {
    private static let linesPerWindow = 20
    private static let window = Instant.Span.seconds(10)

    private let shard: ShardContext
    private var failureCount: UInt64 = 0
    private var violationCount: UInt64 = 0
    private var windowEnd = Instant.zero
    private var lineCount = 0

    init(_ shard: ShardContext) { self.shard = shard }

    /// `user` must be a configured name, because an unknown one may be a mistyped password.
    package func authenticationFailed(_ session: Session, user: ByteString?, reason: String) {
        failureCount += 1
        record(user ?? "", session, "login", outcome: "unauthorized")
        guard admitLine() else { return }
        let facts: [(String, any UTF8Text)] = [
            ("client", session.address), ("user", user ?? "unknown"), ("reason", reason),
            ("failures_so_far", "\(failureCount)"),
        ]
        shard.trace(.warning, "authentication failed", facts)
    }

    package func denied(
        _ session: Session,
        _ action: @autoclosure () -> String,
        isAudited: Bool = false
    ) {
        violationCount += 1
        if isAudited { audit(session, action(), outcome: "forbidden") }
        guard admitLine() else { return }
        let action = String(action().prefix(300))
        let facts: [(String, any UTF8Text)] = [
            ("client", session.address), ("user", session.identity?.user?.name ?? ""),
            ("action", action), ("violations_so_far", "\(violationCount)"),
        ]
        shard.trace(.warning, "permission denied", facts)
    }

    /// Records an administrative request of an authenticated client.
    package func audit(_ session: Session, _ action: @autoclosure () -> String, outcome: String) {
        guard let user = session.identity?.user, session.identity?.origin != .inProcess else {
            return
        }
        record(user.name, session, action(), outcome: outcome)
    }

    private func record(_ user: ByteString, _ session: Session, _ action: String, outcome: String) {
        var facts: [(String, any UTF8Text)] = [
            ("user", user), ("address", session.address), ("action", action),
            ("outcome", outcome),
        ]
        if !session.account.isGlobal { facts.append(("account", session.account)) }
        if let role = session.identity?.user?.role { facts.append(("role", role.name)) }
        shard.trace(.audit, "client request", facts)
    }

    private func admitLine() -> Bool {
        if windowEnd <= shard.now { (windowEnd, lineCount) = (shard.now + Self.window, 0) }
        lineCount += 1
        return lineCount <= Self.linesPerWindow
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_authentication_failures_total",
                "Client connections closed because they did not authenticate.",
                failureCount
            ),
            .counter(
                "wiber_permission_violations_total",
                "Publishes, subscriptions and text commands refused by a user's permissions.",
                violationCount
            ),
        ]
    }
}
