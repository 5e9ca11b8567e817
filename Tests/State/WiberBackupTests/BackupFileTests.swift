import Testing
import WiberBackup

@Suite("Backup file names")
struct BackupFileTests {
    @Test func `bytes other than a-z, 0-9, underscore and hyphen are percent-encoded`() {
        #expect(BackupFile.name(of: "orders-2_x", index: 0) == "topic-orders-2_x.wbk")
        #expect(BackupFile.name(of: "Orders", index: 0) == "topic-%4Frders.wbk")
        #expect(BackupFile.name(of: "../a/b", index: 0) == "topic-%2E%2E%2Fa%2Fb.wbk")
        #expect(BackupFile.name(of: "a%2F\u{0}", index: 0) == "topic-a%252%46%00.wbk")
    }

    @Test func `names that differ only in case do not collide on any file system`() {
        let names = ["orders", "Orders", "ORDERS", "oRDERS"].map {
            BackupFile.name(of: $0, index: 0).lowercased()
        }
        #expect(Set(names).count == 4)
    }

    @Test func `long names are truncated and distinguished by their index`() {
        let long = String(repeating: "A", count: 255)
        let names = [BackupFile.name(of: long, index: 1), BackupFile.name(of: long, index: 2)]
        #expect(Set(names).count == 2)
        #expect(names.allSatisfy { $0.utf8.count < 240 && !$0.contains("/") })
    }
}
