import Testing
import WiberBase
import WiberJetStream
import WiberShardContext
import WiberTopic

@testable import WiberNode
@testable import WiberReplica

@Suite("A status request that waits for the end of its job")
struct JobWaitTests {
    /// A client of the last node that waits for jobs.
    private struct Caller {
        let harness: NodeHarness
        let client: TestClient

        init(_ desk: JobDesk) {
            harness = desk.harness
            client = harness.natsClient(harness.machines.count - 1)
        }

        var statuses: [JobStatus] {
            client.replies.filter { $0.contains(#""state":"#) }.compactMap {
                try? JobStatus.table.decode(Array($0.utf8))
            }
        }

        func wait(for id: String, key: String = "acme", seconds: Int = 60, count: Int = 1) {
            ask(#"{"id":"\#(id)","wait":\#(seconds)000000000}"#, key: key, count: count)
        }

        func ask(_ json: String, key: String = "acme", count: Int = 1) {
            let line = "PUB $JS.API.JOB.INFO.mail.\(key) ack.\(client.name) \(json.utf8.count)"
            harness.send(
                client,
                Array(String(repeating: "\(line)\r\n\(json)\r\n", count: count).utf8)
            )
            harness.run(for: .milliseconds(500))
        }
    }

    @Test func `a committed end is reported without waiting for the commits of other jobs`() throws
    {
        let desk = JobDesk()
        let (harness, caller) = (desk.harness, Caller(desk))
        desk.add("a")
        caller.wait(for: "a")
        #expect(desk.pull())
        let groups = try #require(harness.machines[0].core).groups
        let slot = try #require(groups.slotOfName[TopicName(qualified: "mail")])
        let other = harness.natsClient(0)
        harness.slowWrites = 100...100
        desk.answer(#"+ACK {"result":7}"#, settling: .milliseconds(1))
        for _ in 0..<100 where !groups[slot].topic.isRemoved(Sequence(1)) {
            harness.send(other, Array("PUB mail.other.send 1\r\nx\r\n".utf8))
            harness.run(for: .milliseconds(10))
        }
        harness.run(for: .milliseconds(10))
        #expect(groups[slot].applied < groups[slot].lastEntry.index)
        #expect(caller.statuses.map(\.result) == [Array("7".utf8)])
    }

    @Test func `status requests that arrive together share their read indexes`() throws {
        let desk = JobDesk(nodes: 3)
        let (harness, caller) = (desk.harness, Caller(desk))
        desk.add("a")
        let line = "PUB $JS.API.JOB.INFO.mail.acme ack.\(caller.client.name) 10\r\n"
        let request = line + #"{"id":"a"}"# + "\r\n"
        harness.send(caller.client, Array(String(repeating: request, count: 16).utf8))
        let leader = try #require(harness.machines[0].core)
        var most: UInt64 = 0
        #expect(
            harness.run {
                most = max(most, leader.metric("wiber_read_index_waiting"))
                return caller.statuses.count == 16
            }
        )
        #expect((1...2).contains(most))
    }

    @Test func `a wait for an earlier job does not get the result of a later one`() throws {
        let desk = JobDesk()
        _ = desk.publish("x", "Wiber-Unique-Id: a")
        #expect(desk.pull())
        desk.answer("+TERM")
        let created = try #require(desk.job("INFO", "a")?.created).rfc3339
        _ = desk.publish("y", "Wiber-Unique-Id: a")
        #expect(desk.pull())
        desk.answer("+ACK")
        let caller = Caller(desk)
        caller.ask(#"{"id":"a","created":"\#(created)","wait":1000000000}"#)
        #expect(caller.statuses.map(\.state) == [.dead])
    }

    @Test(arguments: [JobState.done, .dead, .canceled])
    func `a wait lasts through a delay and a retry, and ends with the job`(end: JobState) {
        let desk = JobDesk(nodes: 3)
        let caller = Caller(desk)
        desk.add("a", delay: "8s")
        caller.wait(for: "a")
        desk.harness.run(for: .seconds(8))
        #expect(desk.pull())
        desk.answer("-NAK 0s")
        if end != .canceled { #expect(desk.pull()) }
        #expect(caller.statuses == [])
        if end == .canceled {
            #expect(desk.job("CANCEL", "a")?.state == end)
        } else {
            desk.answer(end == .done ? #"+ACK {"result":7}"# : "+TERM", settling: .milliseconds(1))
        }
        desk.harness.run(for: .milliseconds(100))
        #expect(caller.statuses.map(\.state) == [end])
        #expect(caller.statuses.first?.result == (end == .done ? Array("7".utf8) : nil))
    }

    @Test func `a wait never gets the result of a later job with the same ID`() {
        let desk = JobDesk()
        let (crowd, caller) = (Caller(desk), Caller(desk))
        for key in ["b", "c", "d"] {
            desk.add("a", key: key, delay: "1h")
            for _ in 1...4 { crowd.wait(for: "a", key: key, count: 1_000) }
        }
        for result in 1...2 {
            _ = desk.publish("x", "Wiber-Unique-Id: a")
            if result == 1 { caller.wait(for: "a") }
            #expect(desk.pull())
            desk.answer(#"+ACK {"result":\#(result)}"#, settling: .milliseconds(5))
        }
        desk.harness.run(for: .seconds(2))
        #expect(caller.statuses.count == 1)
        #expect(caller.statuses.first?.result != Array("2".utf8))
    }

    @Test func `a wait ends with the present state, and at once for an unknown job`() {
        let desk = JobDesk()
        let caller = Caller(desk)
        desk.add("a")
        caller.wait(for: "a", seconds: 10)
        caller.wait(for: "b")
        desk.harness.run(for: .seconds(8))
        #expect(caller.statuses.map(\.state) == [.unknown])
        desk.harness.run(for: .seconds(2))
        #expect(caller.statuses.map(\.state) == [.unknown, .waiting])
        for (verb, seconds) in [("INFO", 121), ("CANCEL", 1)] {
            let json = #"{"id":"a","wait":\#(seconds)000000000}"#
            #expect(desk.text("JOB.\(verb).mail.acme", json).contains("at most 2 minutes"))
        }
    }

    @Test(arguments: [false, true])
    func `a wait continues with the next leader`(isCrash: Bool) {
        let desk = JobDesk(nodes: 3)
        let caller = Caller(desk)
        desk.add("a", in: .running)
        caller.wait(for: "a")
        if isCrash { desk.harness.cutPower(0) } else { desk.lead(on: 1) }
        desk.harness.run(for: .seconds(6))
        #expect(caller.statuses == [])
        desk.answer(#"+ACK {"result":7}"#)
        #expect(caller.statuses.map(\.result) == [Array("7".utf8)])
    }

    @Test func `a wait without any leader fails after its time`() {
        let desk = JobDesk(nodes: 3)
        let caller = Caller(desk)
        desk.add("a")
        caller.wait(for: "a", seconds: 3)
        for node in 0...1 { desk.harness.cutPower(node) }
        desk.harness.run(for: .seconds(20))
        #expect(caller.client.messages.count == 1)
        #expect(caller.client.replies.last?.contains(#""code":503"#) == true)
    }

    @Test func `one key's waits are bounded, and block no other request`() {
        let desk = JobDesk()
        let (flood, other) = (Caller(desk), Caller(desk))
        desk.add("a")
        desk.add("a", key: "other")
        for _ in 1...5 { flood.wait(for: "a", count: 1_000) }
        #expect(flood.client.replies.count { $0.contains("Too many requests wait") } == 904)
        other.wait(for: "a", key: "other")
        for key in ["other", "acme"] {
            #expect(desk.job("CANCEL", "a", key: key)?.state == .canceled)
        }
        desk.harness.run(for: .seconds(2))
        #expect(other.statuses.map(\.state) == [.canceled])
        #expect(flood.statuses.count { $0.state == .canceled } == 4_096)
    }
}
