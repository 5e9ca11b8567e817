import TestDisk
import Testing
import WiberBase
import WiberBroker
import WiberConsumer
import WiberIndexFiles
import WiberJetStream
import WiberTopic

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("The IDs and the outcomes of jobs on whole nodes")
struct JobStoreTests {
    private static let keyed = ["key": "subject:2"]

    private func find(
        _ id: String,
        key: String = "acme",
        _ harness: NodeHarness
    ) throws -> JobStore.Found {
        #expect(harness.run { harness.leader("mail") != nil })
        let leader = try #require(harness.leader("mail"))
        let core = try #require(harness.machines[leader].core)
        let slot = try #require(core.groups.slotOfName[TopicName(qualified: "mail")])
        var found: JobStore.Found?
        core.broker.jobs.store.find(JobIdentity(key: key.utf8, id: id.utf8), slot) { found = $0 }
        _ = harness.run { found != nil }
        return try #require(found)
    }

    /// Pulls jobs, and gives each the verdict.
    private func work(_ count: Int, _ verdict: String = "+ACK", _ harness: NodeHarness) {
        let worker = Worker(harness, on: 0)
        worker.send(worker.request("$JS.API.CONSUMER.MSG.NEXT.mail.workers", "\(count)"))
        #expect(worker.waitForMessages(count))
        worker.confirm(worker.ackSubjects, verdict)
    }

    @Test(arguments: ["Region: eu", "Wiber-Delay: 1h"])
    func `an ID is a duplicate only for its own key, also after a restart`(header: String) {
        let harness = NodeHarness.queue(nodes: 1, Self.keyed)
        func publish(_ subject: String) -> String {
            harness.publish(harness.natsClient(0), subject, "Nats-Msg-Id: a@b", header)
        }
        #expect(publish("mail.acme.a").contains(#""seq":1"#))
        #expect(publish("mail.zeta.a").contains(#""seq":2"#))
        harness.kill(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
        #expect(publish("mail.acme.b").contains(#""seq":1,"duplicate":true"#))
    }

    @Test func `a publish cannot forge an identity or reach another job`() {
        let harness = NodeHarness.queue(nodes: 1, ["key": "subject:2"])
        let client = harness.natsClient(0)
        let headers = [
            "Nats-Msg-Id: @1", "Wiber-Job-Id: x", "wiber-job-id: x", "Wiber-Replaces: 1",
            "Wiber-Dead-Detail: x", "Wiber-Delay-Id: 1", "Nats-Expected-Last-Msg-Id: x",
            "Nats-Expected-Last-Subject-Sequence: 0", "Nats-Rollup: sub", "Wiber-Schedule: x",
            "Wiber-Job-Subject: mail.zeta",
        ]
        for header in headers {
            for other in ["Region: eu", "Wiber-Delay: 1h"] {
                let reply = harness.publish(client, "mail.acme", header, other)
                #expect(reply.contains(#""Invalid job: "#), "\(header): \(reply)")
            }
        }
        let longKey = String(repeating: "k", count: 256)
        #expect(harness.publish(client, "mail.\(longKey)").contains("token 2 of its subject"))
        let reply = harness.publish(client, "mail.acme", "Nats-Expected-Stream: mail")
        // Strict clients, such as nats-pure 2.5 for Ruby, reject any further field.
        #expect(reply == #"{"stream":"mail","seq":1}"#)
    }

    @Test func `the ack of a job has clocks only after a time header`() {
        let harness = NodeHarness.queue(nodes: 3, ["message_priorities": "true"])
        for node in 0..<3 {
            let client = harness.natsClient(node)
            let delayed = harness.publish(client, "mail.a", "Wiber-Delay: 1h")
            #expect(delayed == #"{"stream":"mail","seq":\#(2 * node + 1)}"#)
            let urgent = harness.publish(client, "mail.a", "Wiber-Priority: high")
            #expect(urgent == #"{"stream":"mail","seq":\#(2 * node + 2)}"#)
        }
        let stamped = harness.publish(harness.natsClient(0), "mail.a", "Wiber-Lamport: 0")
        #expect(stamped.contains(#""hlc":"#))
    }

    @Test func `a text publish is a job, unless the queue needs a key`() throws {
        let harness = NodeHarness.queue()
        harness.addQueue("keyed", Self.keyed)
        let replies = harness.ask(node: 0, "PUB mail x", "PUBID mail a x", "PUBID mail a x")
        #expect(replies == ["OK 1", "OK 2", "OK 2 duplicate"])
        #expect(try find("@1", key: "", harness).sequences == [Sequence(1)])
        #expect(try find("a", key: "", harness).sequences == [Sequence(2)])
        #expect(harness.ask(node: 0, "PUBID mail @1 x").last?.contains("Invalid job") == true)
        #expect(harness.ask(node: 0, "PUB keyed x").last?.contains("token 2") == true)
    }

    @Test func `each job of a batch has its own ID`() throws {
        let harness = NodeHarness.queue(nodes: 1, ["key": "subject:2", "atomic_batches": "true"])
        let client = harness.natsClient(0)
        let headers = ["Region: eu", "Nats-Msg-Id: a", "Nats-Batch-Commit: 1"]
        for (index, header) in headers.enumerated() {
            let batch = ["Nats-Batch-Id: b", "Nats-Batch-Sequence: \(index + 1)"]
            harness.begin(client, "mail.acme", batch + [header])
        }
        harness.run(for: .seconds(1))
        for (index, id) in ["@1", "a", "@3"].enumerated() {
            #expect(try find(id, harness).sequences == [Sequence(UInt64(index + 1))])
        }
    }

    @Test(arguments: [0, 1, 2] as [UInt8])
    func `an MQTT publish is a job under its key`(qos: UInt8) throws {
        let harness = NodeHarness.mqtt(nodes: 1)
        harness.addQueue("mail", Self.keyed)
        let device = harness.device("sensor")
        device.publish("mail/acme/send", "x", qos: qos)
        device.userProperties = [("Nats-Msg-Id", "a")]
        device.publish("mail/acme/send", "x", "x", qos: qos)
        device.publish("mail/zeta/send", "x", qos: qos)
        #expect(try find("a", harness).sequences == [Sequence(2)])
        #expect(try find("a", key: "zeta", harness).sequences == [Sequence(3)])
    }

    @Test func `a job keeps its ID through every move, and only an ack makes it done`() throws {
        let harness = NodeHarness.queue(nodes: 1, Self.keyed)
        let reply = harness.publish(harness.natsClient(0), "mail.acme", "Wiber-Delay: 2s")
        #expect(reply.contains(#""stream":"mail","seq":1"#))
        #expect(try find("@1", harness).sequences == [Sequence(1)])
        harness.run(for: .seconds(3))
        #expect(try find("@1", harness).sequences == [Sequence(2)])
        #expect(try find("@1", key: "zeta", harness).sequences.isEmpty)
        work(1, "+TERM", harness)
        harness.run(for: .seconds(3))
        #expect(try find("@1", harness).sequences == [Sequence(3)])
        #expect(try find("@1", harness).trace == nil)
        _ = harness.streams("REDRIVE.mail", #"{"stream_name":"mail","consumer_name":"workers"}"#)
        #expect(try find("@1", harness).sequences == [Sequence(4)])
        work(1, "+ACK", harness)
        #expect(try find("@1", harness).trace?.outcome == .done)
    }

    @Test func `an outcome is no lost message, and is in a backup and on the next leader`() throws {
        let harness = NodeHarness.queue(nodes: 3, Self.keyed)
        let client = harness.natsClient(0)
        for _ in 1...3 { _ = harness.publish(client, "mail.acme") }
        work(2, "+ACK", harness)
        harness.run(for: .seconds(1))
        #expect(harness.contents(of: "mail") == [1, 3, 5])

        let leader = try #require(harness.leader("mail"))
        let core = try #require(harness.machines[leader].core)
        let slot = try #require(core.groups.slotOfName[TopicName(qualified: "mail")])
        work(1, "+ACK", harness)
        let counts = core.broker.consumerLog.consumers(slot)?.all.first?.progress.outcomeCounts
        #expect(counts?.outcomes.acknowledged == 3)
        #expect(counts?.outcomes.deleted == 0)

        var remnant: [UInt8] = []
        let digest = JobIdentity(key: "acme".utf8, id: "@1".utf8).digest(
            of: .ended(.done),
            core.shard.digester
        )
        digest.withRemnant { $0.encode(into: &remnant) }
        #expect(Array(harness.backUp("mail", at: leader).joined()).contains(remnant))

        harness.cutPower(leader)
        harness.run(for: .seconds(5))
        #expect(try find("@1", harness).trace?.outcome == .done)
    }

    @Test func `a purged job does not inherit the outcome of an earlier one`() throws {
        let harness = NodeHarness.queue(nodes: 1, ["key": "subject:2", "dedup_window": "10s"])
        let client = harness.natsClient(0)
        _ = harness.publish(client, "mail.acme", "Nats-Msg-Id: one")
        harness.run(for: .seconds(11))
        #expect(try find("one", harness).sequences.count == 1)
        work(1, "+ACK", harness)
        #expect(try find("one", harness).trace?.outcome == .done)
        _ = harness.publish(client, "mail.acme", "Nats-Msg-Id: one")
        #expect(harness.streams("PURGE.mail").number(of: "purged") == 1)
        #expect(try find("one", harness).trace?.outcome == nil)
    }

    @Test func `jobs and outcomes are found in files, also after the index is lost`() throws {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.memory.subjects = 32 << 10
        options.memory.ids = 32 << 10
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        harness.addQueue("mail", Self.keyed)
        let client = harness.natsClient(0)
        for number in 1...400 {
            _ = harness.publish(client, "mail.acme", "Nats-Msg-Id: \(number)")
            if number == 10 { work(10, "+ACK", harness) }
        }
        for losesFiles in [false, true] {
            harness.run(for: .seconds(2))
            harness.kill(0)
            let disk = harness.machines[0].disk
            let files = disk.paths.filter { $0.hasPrefix(IndexFile.directory + "/") }.sorted()
            let first = try #require(files.first)
            if losesFiles { try disk.remove(first) }
            harness.start(0)
            #expect(harness.becomesReady(0))
            #expect(try find("1", harness).trace?.outcome == .done)
            for number in [11, 200, 400] as [UInt64] {
                // Each of the ten finished jobs has left two remnants.
                #expect(try find("\(number)", harness).sequences == [Sequence(number + 20)])
            }
            #expect(harness.streams("INFO.mail").number(of: "num_subjects") == 1)
            let late = harness.natsClient(0)
            let again = harness.publish(late, "mail.acme", "Nats-Msg-Id: 1", "Wiber-Delay: 1h")
            #expect(again.contains(#""seq":1,"duplicate":true"#))
        }
    }

    @Test(arguments: [["A: b", "Wiber-Delay: 1h"], ["Wiber-Delay: 1h", "A: b"]])
    func `one ID with and without a delay gives one job`(headers: [String]) {
        let desk = JobDesk(nodes: 3)
        let harness = desk.harness
        let clients = [harness.natsClient(1), harness.natsClient(2)]
        for number in 1...20 {
            for (client, header) in zip(clients, headers) {
                harness.begin(client, "mail.acme", ["Nats-Msg-Id: \(number)", header])
            }
        }
        #expect(harness.run { clients.allSatisfy { $0.messages.count == 20 } })
        let replies = clients[0].replies + clients[1].replies
        #expect(replies.count { $0.contains(#""duplicate":true"#) } == 20)
        #expect(desk.counts.values.reduce(0, +) == 20)
    }

    @Test func `an ID is a duplicate in every state, and after its window while it is unfinished`()
    {
        let desk = JobDesk(["dedup_window": "30s"])
        let states: [JobState] = [.done, .dead, .canceled, .delayed, .waiting]
        for state in states { desk.add(state.rawValue, in: state) }
        for state in states {
            for header in ["A: b", "Wiber-Delay: 1h"] {
                let reply = desk.publish("x", "Nats-Msg-Id: \(state.rawValue)", header)
                #expect(reply.contains(#""duplicate":true"#), "\(state)")
            }
        }
        #expect(!desk.publish("x", key: "zeta", "Nats-Msg-Id: delayed").contains("duplicate"))
        desk.harness.run(for: .seconds(31))
        for state in states {
            let reply = desk.publish("x", "Nats-Msg-Id: \(state.rawValue)")
            #expect(
                reply.contains("duplicate") == [.delayed, .waiting].contains(state),
                "\(state)"
            )
        }
    }

    @Test func `a priority that would have no effect is refused`() {
        let harness = JobDesk(nodes: 3).harness
        let client = harness.natsClient(2)
        harness.run(for: .milliseconds(500))
        for (other, sequence) in [("Region: eu", UInt64(1)), ("Wiber-Delay: 1h", 2)] {
            let urgent = harness.publish(client, "mail.acme", "Wiber-Priority: high", other)
            #expect(urgent.contains("--message-priorities"))
            let normal = harness.publish(client, "mail.acme", "Wiber-Priority: normal", other)
            #expect(normal.number(of: "seq") == sequence)
        }
    }

    @Test func `a recovery keeps the IDs and the outcomes of finished jobs`() throws {
        let desk = JobDesk()
        let harness = desk.harness
        let states: [JobState] = [.done, .retrying, .dead, .canceled, .delayed, .waiting]
        for state in states { desk.add(state.rawValue, in: state) }
        try harness.recover(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
        harness.run(for: .seconds(1))
        for state in states { #expect(desk.state(state.rawValue) == state) }
        let reply = harness.publish(harness.natsClient(0), "mail.acme", "Nats-Msg-Id: done")
        #expect(reply.contains(#""duplicate":true"#))
    }

    @Test func `a job that ends on a full disk has its outcome, or is known to be removed`() {
        let desk = JobDesk()
        let harness = desk.harness
        desk.add("a", in: .running)
        harness.handle(0, .diskLimitsReloaded(DiskLimits(quota: 1_000)))
        #expect(harness.run { harness.machines[0].core?.fullDisk != nil })
        desk.answer("+ACK")
        #expect(desk.state("a") == .done)
        harness.kill(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
        harness.run(for: .seconds(1))
        #expect(desk.job("INFO", "a")?.isRemoved == true)
        #expect(desk.job("INFO", "b")?.isRemoved == false)
    }
}
