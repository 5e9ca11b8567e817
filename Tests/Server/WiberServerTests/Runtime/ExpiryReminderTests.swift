import Testing
import WiberAuth
import WiberCredentials

@testable import WiberServer

@Suite("Log lines about the expiry of certificates")
struct ExpiryReminderTests {
    private let day = 86_400

    private func certificate(_ serial: String, in file: String, days: Int) -> LoadedCertificate {
        LoadedCertificate(file: file, subject: "", serial: serial, notAfter: days * day, kind: .own)
    }

    @Test func `a start mentions the first certificate of each file, and all that expire soon`() {
        var reminders = ExpiryReminders([
            certificate("1", in: "a", days: 1), certificate("2", in: "a", days: 2),
            certificate("3", in: "b", days: 90), certificate("4", in: "b", days: 91),
        ])
        let due = reminders.takeDue(at: day).map { "\($0.serial) \($1.rawValue)" }
        #expect(due == ["1 expired", "2 expiring", "3 ok"])
        #expect(reminders.takeDue(at: day + 1).isEmpty)
    }

    @Test func `reminders are daily for 30 days, hourly on the last day, and daily afterwards`() {
        var reminders = ExpiryReminders([certificate("1", in: "a", days: 40)])
        let times = stride(from: 0, through: 42 * day, by: 1_800).filter {
            !reminders.takeDue(at: $0).isEmpty
        }
        let daily = (10...38).map { $0 * day }
        let hourly = (0..<24).map { 39 * day + $0 * 3_600 }
        let afterwards = (40...42).map { $0 * day }
        #expect(times == [0] + daily + hourly + afterwards)
    }

    @Test func `a certificate until the year 9999 does not overflow`() {
        var reminders = ExpiryReminders([certificate("1", in: "a", days: 2_932_896)])
        #expect(reminders.takeDue(at: 1_800_000_000).map(\.1) == [.ok])
    }
}
