import Dispatch
import Foundation
import Testing
import WiberBase
import WiberHTTP

@testable import WiberServer

@Suite("Shares of the audit log")
struct AuditShareTests {
    enum Flood: CaseIterable {
        case colleague, fleet, otherAccount, madeUpAccounts, failedLoginsAsVictim

        func record(_ number: Int) -> AuditRecord {
            switch self {
            case .colleague: make("bob")
            case .fleet: make("device\(number)", role: nil)
            case .otherAccount: make("admin\(number)", of: .system)
            case .madeUpAccounts: make("eve", of: .system, in: AccountName("a\(number)"))
            case .failedLoginsAsVictim: make("alice", outcome: AuditRecord.unauthorized)
            }
        }
    }

    private static func make(
        _ user: ByteString,
        role: String? = "admin",
        of own: AccountName = .global,
        in account: AccountName? = nil,
        action: String = "noise",
        outcome: String = AuditRecord.ok
    ) -> AuditRecord {
        AuditRecord(
            user: user,
            role: role,
            userAccount: own,
            account: account,
            address: "",
            action: action,
            target: "",
            outcome: outcome
        )
    }

    private let evidence = make("alice", action: "add user")

    private func records(in bytes: [UInt8]) -> [AuditRecord] {
        bytes.split(separator: 10).map { AuditRecord(line: Array($0)) }
    }

    @Test(arguments: Flood.allCases)
    func `a flood rotates away only its own records, also across restarts`(flood: Flood) throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
        defer { try? FileManager.default.removeItem(at: folder) }
        var rotation = LogRotation()
        rotation.sizeMax = 4 << 10
        for round in 0..<8 {
            let log = try AuditLog(directory: folder.path, rotation: rotation)
            if round == 0 { log.write(evidence) }
            for number in 0..<40 { log.write(flood.record(40 * round + number)) }
            log.flush(until: .distantFuture)
        }
        let kept = [UInt8](try Data(contentsOf: folder.appending(path: "audit.log.kept")))
        #expect(kept.count <= rotation.sizeMax / 2)
        #expect(records(in: kept).first?.action == evidence.action)
        let newest = [UInt8](try Data(contentsOf: folder.appending(path: "audit.log")))
        #expect(records(in: newest).first?.outcome.hasPrefix("expired ") == true)
    }

    @Test(arguments: Flood.allCases)
    func `a slow disk drops only the records of a flood, and counts them`(flood: Flood) {
        var backlog = AuditBacklog(bytesMax: 8 << 10)
        for number in 0..<400 { backlog.add(flood.record(number)) }
        backlog.add(evidence)
        let written = records(in: backlog.take())
        #expect(written.contains { $0.action == evidence.action })
        let dropped = written.compactMap { Int($0.outcome.trimmingPrefix("dropped ")) }.reduce(0, +)
        #expect(dropped > 0)
        #expect(written.count { $0.action == "noise" } == 400 - dropped)
    }

    @Test func `the logins of an account's many users suppress no login of another account`() {
        var quota = AuditQuota()
        let now = ContinuousClock.now
        for number in 0..<400 {
            _ = quota.admit(Self.make("u\(number)", of: .system, action: "login"), at: now)
        }
        let written = quota.admit(Self.make("alice", action: "login"), at: now)
        #expect(written.map(\.action) == ["login"])
    }
}
