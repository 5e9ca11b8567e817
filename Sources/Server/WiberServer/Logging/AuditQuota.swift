import WiberBase
import WiberHTTP

/// Limits the records that need no privilege, so that a flood cannot rotate the others away.
///
/// Logins and refusals are counted by user and outcome. Permitted actions are never suppressed.
struct AuditQuota {
    static let recordsMax = 50
    static let period = Duration.seconds(15 * 60)
    /// The users beyond this number share one quota.
    private static let usersMax = 256

    private struct Kind: Hashable {
        var user: ByteString
        let outcome: String
    }

    private var counts: [Kind: Int] = [:]
    private var end: ContinuousClock.Instant?

    /// Returns the records to write, which include the totals of a period that has ended.
    mutating func admit(_ record: AuditRecord, at now: ContinuousClock.Instant) -> [AuditRecord] {
        let totals = end.map { $0 <= now } == true ? endPeriod() : []
        guard
            record.outcome == AuditRecord.forbidden || ["login", "logout"].contains(record.action)
        else { return totals + [record] }
        end = end ?? now + Self.period
        var kind = Kind(user: record.user, outcome: record.outcome)
        if counts[kind] == nil, counts.count >= Self.usersMax { kind.user = "" }
        let count = counts[kind, default: 0]
        counts[kind] = count + 1
        if count < Self.recordsMax { return totals + [record] }
        guard count == Self.recordsMax else { return totals }
        return totals + [.notice(user: kind.user, about: kind.outcome, "suppressing")]
    }

    /// Resets the quotas, and returns a record for each one that was exceeded.
    mutating func endPeriod() -> [AuditRecord] {
        defer { (counts, end) = ([:], nil) }
        return counts.filter { $0.value > Self.recordsMax }.map { kind, count in
            .notice(user: kind.user, about: kind.outcome, "suppressed \(count - Self.recordsMax)")
        }
    }
}
