import Testing
import WiberBase
import WiberClientProtocols
import WiberManagementAPI
import WiberNode
import WiberPeerProtocol

@testable import WiberHTTP

@Suite("Naming the holders of disk space")
struct SpaceHolderTests {
    private let make = DoctorTests()

    /// The finding for a node on which one part of the queue `shop/mail` takes 400 MiB.
    private func text(_ budget: Budget, part: DiskPart, otherMiB: Int = 0) throws -> Finding.Text {
        let report = try UsageReport(
            json: """
                {"node":"n1","disk":{"total_bytes":null,"free_bytes":null,"data_bytes":1,
                "wal_bytes":\(16 << 20),"other_bytes":\(otherMiB << 20),"parts":[
                {"name":"\(part.rawValue)","bytes":\(400 << 20),"largest":[
                {"topic":"mail","account":"shop","kind":"queue","bytes":\(400 << 20)}]}]},
                "setup":\(String(decoding: UsageReport.Setup().json, as: UTF8.self)),
                "hubs_disconnected":0,"loop_busy_percent":0,"topics_ahead":0,"budgets":[],
                "corruption":{"found":0,"repairing":0,"impaired_replicas":0,"diverged_replicas":0}}
                """
        )
        var state = make.snapshot()
        state.cluster.nodes[0].exhaustedBudgets = BudgetSet(budget)
        return try #require(Diagnosis(state, make.scan(), .known(["n1": report])).findings.first)
            .text()
    }

    /// A topic with two replicas, in an account with a limit of 16 MiB.
    private func topic(_ name: TopicName, messageMiB: UInt64, idMiB: UInt64) -> HealthSnapshot.Topic
    {
        var topic = make.topic(name)
        topic.replicas = 2
        topic.storage.limit = 16 << 20
        topic.storage.neededMax = 28 << 20
        topic.storage.messageBytes = messageMiB << 20
        topic.storage.disk.messages = messageMiB << 20
        topic.storage.disk.ids = idMiB << 20
        topic.storage.disk.reclaimable = 1 << 30
        return topic
    }

    /// The finding for the first topic, which has refused a publish because its account is full.
    private func refusal(among topics: HealthSnapshot.Topic...) throws -> Finding.Text {
        var state = make.snapshot(topics)
        state.topics[0].trouble.refusal = .init(.accountFull, at: state.clusterTime)
        let findings = Diagnosis(state, make.scan(), .hidden).findings
        return try #require(findings.first { $0.kind == .topicRefusing }).text()
    }

    @Test(arguments: DiskPart.allCases)
    func `a purge is advised only if messages hold the space`(part: DiskPart) throws {
        let text = try text(.diskSpace, part: part)
        #expect(text.cause.hasSuffix(" 400 MiB in shop/mail."), "\(text.cause)")
        #expect(text.remedy.contains("purge") == (part == .messages))
        // The results of a queue are messages, and end with the window too.
        let endsWithWindow = part == .ids || part == .messages
        #expect(text.remedy.contains("`wiber queue edit --dedup-window`") == endsWithWindow)
        #expect(text.remedy.hasSuffix(" You can also add disk space."))
        #expect(text.remedy.hasPrefix("Log in as a user of the account that has the topic."))
    }

    @Test func `other files count for the disk, but not for the quota`() throws {
        let disk = try text(.diskReserve, part: .messages, otherMiB: 9_728)
        #expect(disk.cause.hasSuffix("refused. Files outside Wiber take 9.5 GiB."))
        #expect(!disk.remedy.contains("purge"))
        let quota = try text(.diskQuota, part: .messages, otherMiB: 9_728)
        #expect(quota.cause.hasSuffix("refused. Messages take 400 MiB in shop/mail."))
        #expect(quota.remedy.hasSuffix("--dedup-window`. You can also raise disk_quota."))
    }

    @Test func `no purge is advised for a node that has not answered`() {
        var state = make.snapshot()
        state.cluster.nodes[0].exhaustedBudgets = BudgetSet(.diskSpace)
        let finding = Diagnosis(state, make.scan(), .known(["n1": nil])).findings.first
        #expect(finding?.text().remedy == "Add disk space.")
    }

    @Test func `a full account names only the topics that share its limit`() throws {
        var inMemory = topic("shop/cache", messageMiB: 50, idMiB: 0)
        inMemory.storage.pool.isMemory = true
        let text = try refusal(
            among: topic("shop/small", messageMiB: 1, idMiB: 0),
            topic("shop/large", messageMiB: 7, idMiB: 2),
            topic("other/secret", messageMiB: 900, idMiB: 0),
            inMemory
        )
        let holders =
            "Messages take 16 MiB, including 14 MiB in shop/large and 2 MiB in shop/small."
        let use = "use 16 MiB of its max_disk of 16 MiB, counting every replica. "
        #expect(text.cause.hasSuffix(use + holders), "\(text.cause)")
        #expect(text.remedy.contains("purge") && !text.remedy.contains("window"))
    }

    @Test func `an account that is full of IDs is not advised to purge`() throws {
        let text = try refusal(among: topic("shop/mail", messageMiB: 1, idMiB: 14))
        #expect(text.cause.hasSuffix(" replica. Message IDs take 28 MiB in shop/mail."))
        #expect(text.remedy.contains("--dedup-window") && !text.remedy.contains("purge"))
    }

    @Test func `an account that has space again names no holder`() throws {
        let text = try refusal(among: topic("shop/mail", messageMiB: 1, idMiB: 1))
        #expect(
            text.cause.hasSuffix("use 2 MiB of its max_disk of 16 MiB, counting every replica.")
        )
        #expect(text.remedy == "Raise the account's max_disk.")
    }

    @Test(arguments: [(7 as UInt64, Finding.Severity.critical), (5, .notice)])
    func `a full account has one finding, which ends when any topic frees space`(
        logMiB: UInt64,
        severity: Finding.Severity
    ) throws {
        var files = topic("shop/OBJ_files", messageMiB: 1, idMiB: 0)
        files.kind = .objects
        var state = make.snapshot([topic("shop/logs", messageMiB: logMiB, idMiB: 0), files])
        let time = state.clusterTime
        state.clusterTime = Timestamp(rawValue: time.rawValue + 20_000_000_000)
        for index in 0..<2 { state.topics[index].trouble.refusal = .init(.accountFull, at: time) }
        let findings = Diagnosis(state, make.scan(), .hidden).findings
            .filter { $0.kind == .topicRefusing }
        #expect(findings.map(\.severity) == [severity])
        let entry = try #require(findings.first).entry(for: .global)
        #expect(entry.cause.hasSuffix("refused publishes in 1 other topic (shop/logs)."))
        #expect(entry.remedy.contains("In shop/logs, delete messages with `wiber topic purge "))
        #expect(entry.remedy.contains("In shop/OBJ_files, delete objects with `wiber object rm "))
    }
}
