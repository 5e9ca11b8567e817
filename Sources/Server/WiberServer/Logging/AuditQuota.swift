import WiberBase
import WiberHTTP

/// Limits the records that need no privilege, so that a flood does not bury the others.
///
/// Logins and refusals are counted by user and outcome. Permitted actions are never suppressed.
struct AuditQuota {
    static let recordsMax = 50
    static let period = Duration.seconds(15 * 60)
    /// The users of one account and role beyond this number share one quota.
    private static let usersMax = 256

    private struct Kind: Hashable {
        var owner: AuditOwner
        let outcome: String
    }

    private var counts: [Kind: Int] = [:]
    /// The number of kinds for each account and role.
    private var kindCounts: [AuditOwner: Int] = [:]
    private var end: ContinuousClock.Instant?

    /// Returns the records to write, which include the totals of a period that has ended.
    mutating func admit(_ record: AuditRecord, at now: ContinuousClock.Instant) -> [AuditRecord] {
        let totals = end.map { $0 <= now } == true ? endPeriod() : []
        guard
            record.outcome == AuditRecord.forbidden || ["login", "logout"].contains(record.action)
        else { return totals + [record] }
        end = end ?? now + Self.period
        var kind = Kind(owner: AuditOwner(record), outcome: record.outcome)
        if counts[kind] == nil {
            let peers = kind.owner.peers
            if kindCounts[peers, default: 0] >= Self.usersMax { kind.owner = peers }
            kindCounts[peers, default: 0] += 1
        }
        let count = counts[kind, default: 0]
        counts[kind] = count + 1
        if count < Self.recordsMax { return totals + [record] }
        guard count == Self.recordsMax else { return totals }
        return totals + [.notice(for: kind.owner, about: kind.outcome, "suppressing")]
    }

    /// Resets the quotas, and returns a record for each one that was exceeded.
    mutating func endPeriod() -> [AuditRecord] {
        defer { self = AuditQuota() }
        return counts.filter { $0.value > Self.recordsMax }.map { kind, count in
            .notice(for: kind.owner, about: kind.outcome, "suppressed \(count - Self.recordsMax)")
        }
    }
}
