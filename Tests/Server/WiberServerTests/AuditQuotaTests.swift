import Testing
import WiberBase
import WiberHTTP

@testable import WiberServer

@Suite("The quota of the audit log")
struct AuditQuotaTests {
    private func record(_ action: String, _ outcome: String) -> AuditRecord {
        AuditRecord(user: "alice", address: "", action: action, target: "", outcome: outcome)
    }

    @Test func `a flood of failed logins is counted, and hides nothing else`() {
        var quota = AuditQuota()
        let (now, failure) = (ContinuousClock.now, record("login", "unauthorized"))
        let written = (0..<1_050).flatMap { _ in quota.admit(failure, at: now) }.map(\.outcome)
        #expect(written == Array(repeating: "unauthorized", count: 50) + ["suppressing"])
        #expect(quota.admit(record("login", "ok"), at: now).map(\.outcome) == ["ok"])
        let actions = (0..<100).flatMap { _ in quota.admit(record("reload", "ok"), at: now) }
        #expect(actions.count == 100)
        let later = quota.admit(failure, at: now + AuditQuota.period)
        #expect(later.map(\.outcome) == ["suppressed 1000", "unauthorized"])
    }
}
