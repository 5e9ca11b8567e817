import Foundation
import TestDisk
import Testing
import WiberAuth
import WiberBase
import WiberCluster
import WiberShardContext

@testable import WiberNode

@Suite("Limits on the topics of an account")
struct AccountTopicLimitTests {
    /// A cluster with a client of the account `A`.
    private struct Tenant {
        let harness: NodeHarness
        let client: TestClient

        init(
            nodes: Int = 1,
            reclaimBytesMin: UInt64 = CleanupSettings().reclaimBytesMin,
            memory: MemoryLimits = MemoryLimits(),
            _ change: (inout JetStreamLimits) -> Void
        ) {
            var limits = JetStreamLimits()
            change(&limits)
            var options = NodeHarness.Options()
            options.nodes = nodes
            options.memory = memory
            options.cleanup.reclaimBytesMin = reclaimBytesMin
            harness = NodeHarness(options)
            #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
            harness.reloadTenants { $0["A"]?.jetStream = limits }
            client = harness.tenant("A")
        }

        var usage: TopicUsage? {
            harness.machines[0].core?.cluster.quotas.usage(of: .tenant("A")).total
        }

        @discardableResult
        func api(_ subject: String, _ json: String = "") -> String {
            harness.tenantRequest(client, "$JS.API." + subject, json)
        }

        /// Creates or updates a stream that captures `name.>`, and returns the error code.
        @discardableResult
        func stream(
            _ name: String,
            _ more: String = #""discard":"old""#,
            verb: String = "CREATE"
        ) -> UInt64? {
            let response = api(
                "STREAM.\(verb).\(name)",
                #"{"name":"\#(name)","subjects":["\#(name).>"],\#(more)}"#
            )
            #expect(!response.isEmpty)
            return response.number(of: "err_code")
        }

        func consumer(_ name: String, _ more: String = #""max_deliver":-1"#) -> String {
            api(
                "CONSUMER.CREATE.s.\(name)",
                #"{"stream_name":"s","config":{"durable_name":"\#(name)","ack_policy":"explicit",\#(more)}}"#
            )
        }

        @discardableResult
        func publish(_ subject: String, bytes: Int = 900, header: String? = nil) -> String {
            harness.tenantRequest(
                client,
                subject,
                String(repeating: "x", count: bytes),
                header: header
            )
        }

        /// The size of the segments of all topics on the first node.
        var segmentBytes: Int {
            let disk = harness.machines[0].disk
            let files = disk.paths.filter { $0.hasSuffix(".seg") && !$0.contains("meta") }
            return files.reduce(0) { $0 + disk.bytes($1).count }
        }

        /// Gives small consumers of `s` large settings, and returns the errors of those updates.
        func enlargeConsumers() -> [UInt64?] {
            let names = (0..<6).map { "large\($0)" }
            for name in names { #expect(!consumer(name).contains("err_code")) }
            let metadata = #""metadata":{"a":"\#(String(repeating: "x", count: 6_000))"}"#
            return names.map { consumer($0, metadata).number(of: "err_code") }
        }

        func count(_ name: String) -> UInt64? { api("STREAM.INFO.\(name)").number(of: "messages") }
    }

    @Test func `settings are refused with the errors of nats-server`() {
        let tenant = Tenant {
            ($0.all.diskBytes, $0.all.memoryBytes, $0.all.diskTopicBytes) = (10_000, 500, 8_000)
            ($0.all.topics, $0.all.requiresMaxBytes) = (2, true)
        }
        #expect(tenant.stream("s") == 10_113)
        #expect(tenant.stream("s", #""max_bytes":9000"#) == 10_122)
        #expect(tenant.stream("s", #""max_bytes":6000"#) == nil)
        #expect(tenant.stream("t", #""max_bytes":6000,"discard":"new""#) == 10_047)
        #expect(tenant.stream("t", #""max_bytes":600,"storage":"memory""#) == 10_028)
        #expect(tenant.stream("t", #""max_bytes":4000"#) == nil)
        #expect(tenant.stream("u", #""max_bytes":1,"storage":"memory""#) == 10_027)
        #expect(tenant.stream("t", #""max_bytes":4000"#) == nil)
        #expect(tenant.stream("s", #""max_bytes":6001"#, verb: "UPDATE") == 10_047)
        #expect(tenant.stream("s", verb: "UPDATE") == 10_113)
        #expect(tenant.stream("s", #""max_bytes":5000"#, verb: "UPDATE") == nil)
        let info = tenant.api("INFO")
        let fields = ["reserved_storage", "streams", "max_storage", "max_streams"]
        #expect(fields.map(info.number) == [9_000, 2, 10_000, 2])
        #expect(tenant.harness.refusals(by: "topics", in: "A") == 1)
    }

    @Test func `concurrent creations on all nodes and paths stay within the limit`() {
        let tenant = Tenant(nodes: 3) { $0.all.topics = 4 }
        let harness = tenant.harness
        let clients = (0..<3).map { harness.tenant("A", at: $0) }
        let writers = (0..<3).map { harness.connect(to: $0) }
        for writer in writers { harness.say(writer, "AUTH A pw") }
        for node in 0..<3 {
            harness.ask(writers[node], (0..<5).map { "PUB auto\(node)\($0) x" })
            let json = #"{"name":"s\#(node)"}"#
            let line =
                "PUB $JS.API.STREAM.CREATE.s\(node) _INBOX.x \(json.utf8.count)\r\n\(json)\r\n"
            harness.send(clients[node], Array(line.utf8))
        }
        harness.run(for: .seconds(3))
        #expect(tenant.usage?.topics == 4)
        let limited = writers.flatMap(\.replies).count { $0.hasPrefix("ERR LIMIT") }
        #expect(limited + tenant.client.replies.count { $0.contains("10027") } == 14)
        harness.handle(
            0,
            .admin(1, .createTopic(TopicConfiguration(name: "more", replicas: 1)), in: .tenant("A"))
        )
        harness.run(for: .seconds(1))
        #expect("\(harness.machines[0].outcomes)".contains("limit of 4 topics"))
    }

    @Test func `an account without JetStream gets no topic and stores nothing more`() {
        let harness = NodeHarness.tenants(nodes: 1)
        #expect(harness.ask(node: 0, "AUTH A pw", "PUB old x").last == "OK 1")
        harness.reloadTenants { $0["A"]?.jetStream = nil }
        let replies = harness.ask(node: 0, "AUTH A pw", "PUB new x", "PUB old x")
        #expect(replies[1].contains("cannot have topics") && replies[2].hasPrefix("ERR QUOTA"))
    }

    @Test func `a full account refuses messages and batches, but recognizes duplicates`() {
        let tenant = Tenant { $0.all.diskBytes = 3_000 }
        tenant.stream("s", #""allow_atomic":true"#)
        tenant.stream("t")
        tenant.stream("m", #""storage":"memory""#)
        #expect(tenant.publish("s.a", header: "Nats-Msg-Id: 1").number(of: "seq") == 1)
        for _ in 0..<2 { tenant.publish("t.a") }
        let error =
            #""code":400,"err_code":10002,"description":"resource limits exceeded for account""#
        #expect(tenant.publish("s.a").contains(error))
        let batch = "Nats-Batch-Id: b\r\nNats-Batch-Sequence: 1\r\nNats-Batch-Commit: 1"
        #expect(tenant.publish("s.a", header: batch).contains(error))
        #expect(tenant.publish("s.a", header: "Nats-Msg-Id: 1").contains(#""duplicate":true"#))
        #expect(tenant.publish("m.a").number(of: "seq") == 1)
        tenant.api("STREAM.PURGE.t")
        #expect(tenant.publish("s.a").number(of: "seq") == 2)
    }

    @Test func `one burst to several topics cannot exceed the limit`() {
        let tenant = Tenant { $0.all.diskBytes = 5_000 }
        for name in ["s", "t"] { tenant.stream(name) }
        let line = { (subject: String) in "PUB \(subject) 1\r\nx\r\n" }
        tenant.harness.say(
            tenant.client,
            String(repeating: line("s.a") + line("t.a"), count: 200) + "PING"
        )
        #expect((4_900...5_000).contains(tenant.usage?.used.disk ?? 0))
    }

    @Test func `a stream at its reservation keeps replacing messages`() {
        let tenant = Tenant { $0.all.diskBytes = 3_000 }
        tenant.stream("s", #""max_bytes":3000"#)
        #expect(tenant.stream("t") == 10_047)
        #expect((0..<8).map { _ in tenant.publish("s.a").number(of: "seq") }.last == 8)
        #expect(tenant.count("s") == 3)
    }

    @Test func `replicas count, and leaders see each other's topics`() {
        let tenant = Tenant(nodes: 3) { $0.all.diskBytes = 6_000 }
        #expect(tenant.stream("r", #""max_bytes":2001,"num_replicas":3"#) == 10_047)
        let names = ["a", "b", "c"]
        for name in names { tenant.stream(name, #""num_replicas":1"#) }
        #expect(Set(names.map { tenant.harness.leader("A/" + $0) }).count == 3)
        let stored = (names + names + names).count { !tenant.publish($0 + ".x").contains("10002") }
        #expect(stored == 6)
        #expect(tenant.stream("a", #""num_replicas":3"#, verb: "UPDATE") == 10_047)
    }

    @Test func `each tier has its own limits, in which a message counts once`() {
        var tier = TopicLimits()
        (tier.diskBytes, tier.topics) = (2_000, 1)
        let tenant = Tenant(nodes: 3) { $0.tiers = [1: tier, 3: tier] }
        #expect(tenant.stream("s", #""num_replicas":2"#) == 10_120)
        #expect(tenant.stream("s", #""num_replicas":3"#) == nil)
        #expect(tenant.stream("t", #""num_replicas":1,"max_bytes":2000"#) == nil)
        #expect(tenant.stream("t", #""num_replicas":3"#, verb: "UPDATE") == 10_027)
        #expect(
            (0..<3).map { _ in tenant.publish("s.a").contains("10002") } == [false, false, true]
        )
        let tiers = tenant.api("INFO").components(separatedBy: #""R3":"#)
        #expect(tiers.first?.contains(#""tiers":{"R1":{"memory":0,"storage":0,"#) == true)
        #expect((1_800...2_000).contains(tiers.last?.number(of: "storage") ?? 0))
    }

    @Test func `consumers are limited for each stream, and get a lower max_ack_pending`() {
        let tenant = Tenant { ($0.all.consumers, $0.all.ackPending) = (1, 5) }
        tenant.stream("s")
        #expect(tenant.consumer("c", #""max_ack_pending":6"#).number(of: "err_code") == 10_121)
        #expect(tenant.consumer("c").number(of: "max_ack_pending") == 5)
        #expect(tenant.consumer("c", #""max_ack_pending":4"#).number(of: "max_ack_pending") == 4)
        #expect(tenant.consumer("d").number(of: "err_code") == 10_026)
        #expect(tenant.usage?.consumers == 1)
    }

    @Test func `a full account still gets its due messages and its dead letters`() {
        let tenant = Tenant { ($0.all.diskBytes, $0.all.consumers) = (2_300, 1) }
        for name in ["s", "dead"] { tenant.stream(name) }
        _ = tenant.consumer("c", #""metadata":{"wiber.dlq":"dead"}"#)
        tenant.publish("s.a")
        #expect(tenant.publish("s.a", header: "Wiber-Delay: 2s").contains("DELAYED_s"))
        #expect(tenant.publish("s.a", header: "Wiber-Delay: 2s").contains("10002"))
        tenant.api("CONSUMER.MSG.NEXT.s.c", "1")
        tenant.harness.say(tenant.client, "PUB \(tenant.client.lastReplySubject) 5\r\n+TERM")
        tenant.harness.run(for: .seconds(3))
        #expect(tenant.count("s") == 2 && tenant.count("dead") == 1)
    }

    @Test func `a mirror waits for space, and a schedule skips its runs`() {
        let tenant = Tenant { $0.all.diskBytes = 3_000 }
        tenant.stream("s", #""allow_msg_schedules":true"#)
        for _ in 0..<2 { tenant.publish("s.a") }
        tenant.api("STREAM.CREATE.m", #"{"name":"m","mirror":{"name":"s"}}"#)
        tenant.harness.run(for: .seconds(2))
        #expect(tenant.count("m") == 1)
        let schedule = "Nats-Schedule: @every 1s\r\nNats-Schedule-Target: s.b"
        #expect(tenant.publish("s.timer", bytes: 0, header: schedule).number(of: "seq") == 3)
        tenant.harness.run(for: .seconds(5))
        #expect(tenant.count("s") == 3)
        tenant.harness.reloadTenants { _ in }
        tenant.harness.run(for: .seconds(10))
        #expect(tenant.count("m") ?? 0 > 5)
    }

    @Test func `message IDs count for the account, which can still acknowledge and purge`() {
        let tenant = Tenant(reclaimBytesMin: 1 << 10) { $0.all.diskBytes = 4_000 }
        tenant.stream("s", #""max_msgs":1,"duplicate_window":3600000000000"#)
        _ = tenant.consumer("c")
        var (reply, count) = ("", 0)
        while count < 400, !reply.contains("error") {
            count += 1
            reply = tenant.publish("s.a", header: "Nats-Msg-Id: \(count)")
            tenant.harness.run(for: .milliseconds(20))
        }
        #expect(reply.number(of: "err_code") == 10_002, "\(reply)")
        #expect(count > 200, "An ID takes only the space of its digest.")
        #expect(tenant.publish("s.a", header: "Nats-Msg-Id: 1").contains("duplicate"))
        #expect(tenant.consumer("d").number(of: "err_code") == 10_047)
        tenant.api("CONSUMER.MSG.NEXT.s.c", "1")
        tenant.harness.tenantRequest(tenant.client, tenant.client.lastReplySubject, "+ACK")
        #expect(tenant.api("CONSUMER.INFO.s.c").number(of: "num_ack_pending") == 0)
        #expect(tenant.api("STREAM.PURGE.s").contains("success"))
        tenant.stream("s", #""max_msgs":1,"duplicate_window":1000000000"#, verb: "UPDATE")
        tenant.harness.run(for: .seconds(5))
        #expect(tenant.publish("s.a").number(of: "seq") == UInt64(count))
    }

    @Test func `topics with memory storage have the disk's limit if they have none`() {
        let tenant = Tenant { $0.all.diskBytes = 3_000 }
        tenant.stream("m", #""storage":"memory""#)
        let refused = (0..<4).map { _ in tenant.publish("m.a").contains("10002") }
        #expect(refused == [false, false, false, true])
    }

    @Test func `the settings of a full account's consumers can shrink, but not grow`() {
        let tenant = Tenant(reclaimBytesMin: 1 << 10) { $0.all.diskBytes = 4_000 }
        tenant.stream("s")
        let errors = tenant.enlargeConsumers()
        #expect(errors[0] == nil && errors[5] == 10_047, "\(errors)")
        #expect(!tenant.consumer("large5", #""description":"small""#).contains("err_code"))
        #expect(!tenant.consumer("large0").contains("err_code"))
    }

    @Test func `the settings of consumers cannot outgrow the memory for consumers`() {
        var memory = MemoryLimits()
        memory.consumers = 32 << 10
        let tenant = Tenant(memory: memory) { _ in }
        tenant.stream("s")
        let errors = tenant.enlargeConsumers()
        #expect(errors[0] == nil && errors[5] != nil, "\(errors)")
    }

    @Test func `a full account does not store the errors of its workers`() {
        let tenant = Tenant(reclaimBytesMin: 1 << 10) { $0.all.diskBytes = 4_000 }
        let harness = tenant.harness
        tenant.stream("s")
        _ = tenant.consumer("c", #""metadata":{"wiber.retry":"1h"}"#)
        for _ in 0..<2 { tenant.publish("s.a") }
        func isStored(_ word: String) -> Bool {
            let error = String(repeating: word, count: 20)
            tenant.api("CONSUMER.MSG.NEXT.s.c", "1")
            let subject = tenant.client.lastReplySubject
            harness.tenantRequest(tenant.client, subject, #"-NAK {"reason":"\#(error)"}"#)
            return !harness.files(with: error).isEmpty
        }
        #expect(isStored("first"))
        _ = tenant.enlargeConsumers()
        #expect(!isStored("second"))
        #expect(!harness.files(with: "the account is full").isEmpty)
    }

    @Test func `the remains of many emptied topics do not add up`() {
        let tenant = Tenant(reclaimBytesMin: 28 << 10) { $0.all.diskBytes = 30_000 }
        for name in (0..<20).map({ "s\($0)" }) {
            tenant.stream(name)
            #expect(tenant.publish("\(name).a", bytes: 24_000).number(of: "seq") == 1)
            tenant.api("STREAM.PURGE.\(name)")
        }
        tenant.harness.run(for: .seconds(10))
        // The account may keep its limit and eight times the remains of one topic.
        #expect(tenant.segmentBytes < 300_000)
    }

    @Test func `a silent follower delays the publishes of a small account only briefly`() throws {
        let tenant = Tenant(nodes: 3, reclaimBytesMin: 1 << 10) { $0.all.diskBytes = 30_000 }
        let harness = tenant.harness
        tenant.stream("s", #""max_msgs":1,"num_replicas":3"#)
        #expect(harness.run { harness.isSettled("A/s") })
        harness.cutPower(harness.leader("A/s") == 1 ? 2 : 1)
        for sequence in 1...30 as ClosedRange<UInt64> {
            tenant.publish("s.a", bytes: 4_000)
            let isStored = harness.run(within: .seconds(3)) {
                tenant.client.replies.contains { $0.number(of: "seq") == sequence }
            }
            try #require(isStored, "\(sequence)")
        }
    }

    @Test func `the files of deleted topics are kept only within the limit`() {
        let tenant = Tenant { $0.all.diskBytes = 15_000 }
        for _ in 0..<4 {
            tenant.stream("s")
            for _ in 0..<10 { tenant.publish("s.a") }
            tenant.harness.run(for: .milliseconds(100))
            #expect(tenant.api("STREAM.DELETE.s").contains("success"))
            tenant.harness.run(for: .seconds(1))
            #expect((1...15_000).contains(tenant.segmentBytes))
        }
    }

    @Test(arguments: [true, false])
    func `a backup that nobody reads cannot keep much more than the limit`(isLeader: Bool) throws {
        let tenant = Tenant(nodes: 3, reclaimBytesMin: 1 << 10) { $0.all.diskBytes = 9_000 }
        let harness = tenant.harness
        let names = ["r", "s", "t"]
        for name in names { tenant.stream(name, #""max_msgs":1,"num_replicas":3"#) }
        harness.run(for: .seconds(2))
        let name = try #require(names.first { harness.leads("A/\($0)", 0) == isLeader })
        let backup = try #require(harness.administer(.beginBackup(topic: name), in: "A"))
        try #require("\(backup)".hasPrefix("block"))
        for _ in 0..<(isLeader ? 30 : 150) {
            tenant.publish("\(name).a")
            harness.run(for: .milliseconds(20))
            try #require(tenant.segmentBytes < (isLeader ? 25_000 : 110_000))
        }
        // A leader makes the publishers wait, and a follower ends the backup.
        #expect(harness.machines[0].core?.metric("wiber_backups_open") == (isLeader ? 1 : 0))
    }

    @Test(arguments: [#""max_bytes":2500"#, #""max_msgs":2"#])
    func `delayed messages count toward their topic's limit`(limit: String) {
        let tenant = Tenant { _ in }
        tenant.stream("s", limit)
        for _ in 0..<3 { tenant.publish("s.a") }
        let replies = (0..<3).map { _ in tenant.publish("s.a", header: "Wiber-Delay: 1d") }
        #expect(replies.map { $0.contains("error") } == [false, false, true])
        for _ in 0..<3 { tenant.publish("s.a") }
        #expect(tenant.count("DELAYED_s") == 2)
        let larger = tenant.publish(
            "s.a",
            bytes: 2_000,
            header: "Wiber-Delay: 1d\r\nWiber-Replaces: 1"
        )
        #expect(larger.contains("error") == limit.contains("bytes"))
    }

    @Test func `restores in the same turn share the space that is left`() throws {
        let harness = NodeHarness.stream()
        harness.store(letters: String(repeating: "a", count: 50))
        let blocks = harness.backUp("S", at: 0)
        var (policy, account) = (AccessPolicy(), Account(.global, hasJetStream: true))
        let size = harness.streams("INFO.S").number(of: "bytes") ?? 0
        account.jetStream?.all.diskBytes = 2 * size + 100
        policy.accounts = AccountTable([account])
        harness.handle(0, .accessReloaded(policy))
        for name in ["a", "b"] { try harness.beginRestore(blocks, as: name, at: 0) }
        harness.run(for: .seconds(1))
        harness.handle(0, .admin(1, .importBlock(topic: "a", blocks[1])))
        harness.handle(0, .admin(2, .importBlock(topic: "b", blocks[1])))
        harness.run(for: .seconds(2))
        let outcomes = Array(harness.machines[0].outcomes.suffix(2))
        #expect(outcomes.contains(.done))
        #expect("\(outcomes)".contains("limit on storage"))
    }

    @Test func `a restore stops at the limit`() throws {
        let harness = NodeHarness.stream()
        harness.store(letters: String(repeating: "a", count: 50))
        let blocks = harness.backUp("S", at: 0)
        var (policy, account) = (AccessPolicy(), Account(.global, hasJetStream: true))
        account.jetStream?.all.diskBytes =
            (harness.streams("INFO.S").number(of: "bytes") ?? 0) + 100
        policy.accounts = AccountTable([account])
        harness.handle(0, .accessReloaded(policy))
        #expect(try harness.beginRestore(blocks, as: "copy", at: 0) == .done)
        #expect(
            "\(harness.importBlock(blocks[1], to: "copy", at: 0) ?? .done)".contains(
                "limit on storage"
            )
        )
    }
}
