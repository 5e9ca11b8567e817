import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("The newest change wins")
struct ReplacedJobTests {
    private static let id = ["Wiber-Replace-Id: sync"]

    @Test(arguments: [JobState.waiting, .delayed, .retrying])
    func `a job that no worker has takes the new payload and delay`(state: JobState) throws {
        let shop = Shop(nodes: 3)
        #expect(
            !shop.publish("old", Self.id + (state == .delayed ? ["Wiber-Delay: 1h"] : [])).contains(
                "replaced"
            )
        )
        if state == .retrying { shop.answer(try #require(shop.pull()), "-NAK") }
        let before = try #require(shop.job("sync"))
        #expect(before.state == state)
        #expect(shop.publish("new", Self.id + ["Wiber-Delay: 5s"]).contains("replaced"))
        #expect(shop.job("sync")?.created == before.created && shop.messageCount == 1)
        #expect(shop.work() == [])
        shop.harness.run(for: .seconds(5))
        #expect(shop.work() == ["new"])
    }

    @Test(arguments: ["+ACK", "-NAK", "+TERM", ""])
    func `the last successor runs once the running job has ended`(verdict: String) throws {
        let shop = Shop(nodes: 3, ["ack_wait": "20s"])
        shop.publish("running", Self.id)
        let running = try #require(shop.pull())
        #expect(!shop.publish("second", Self.id).contains("replaced"))
        shop.lead(on: 1)
        #expect(shop.publish("third", Self.id).contains("replaced"))
        #expect(shop.publish("x", ["Wiber-Unique-Id: sync"]).contains(#""duplicate":true"#))
        #expect(shop.job("sync")?.state == .blocked && shop.work() == [])
        if verdict.isEmpty {
            shop.harness.run(for: .seconds(25))
        } else {
            shop.answer(running, verdict)
        }
        #expect(shop.work() == ["third"])
        #expect(shop.job("sync")?.state == .done)
        #expect(shop.ask(QueueInfo.table, "QUEUE.INFO.mail")?.jobs == JobCounts())
    }

    @Test(arguments: [JobState.waiting, .delayed, .blocked])
    func `the last of many changes in one chunk wins`(state: JobState) {
        let shop = Shop()
        shop.publish("old", Self.id)
        let running: Shop.Delivery? = state == .blocked ? shop.pull() : nil
        let delay: String = state == .delayed ? "Wiber-Delay: 5s\r\n" : ""
        let block: String = "NATS/1.0\r\nWiber-Replace-Id: sync\r\n\(delay)\r\n"
        let sizes: String = "\(block.utf8.count) \(block.utf8.count + 2)"
        let burst: [String] = (10..<30).map { "HPUB mail.a.x _INBOX.x \(sizes)\r\n\(block)\($0)" }
        #expect(!shop.harness.say(shop.client, burst.joined(separator: "\r\n")).contains("error"))
        #expect(shop.job("sync")?.state == state)
        if let running { shop.answer(running) }
        shop.harness.run(for: .seconds(5))
        #expect(shop.work() == ["29"])
    }

    /// A reservation that came first could commit alone, and send the replaced job to a worker.
    ///
    /// The publish with another ID shows that a reservation does come first otherwise.
    @Test(arguments: [("sync", ChunkKind.messages), ("other", .state)])
    func `a pull behind a replacement follows it in the log`(id: String, first: ChunkKind) {
        let shop = Shop()
        shop.publish("old", Self.id)
        let count = shop.harness.chunks("mail", 0).count
        // A chunk stays open while the log is busy, and a reservation waits for that only 50 ms.
        shop.harness.slowWrites = 90...90
        shop.harness.send(shop.client, Array("PUB mail.a.x 4\r\nbusy\r\n".utf8))
        shop.harness.run(for: .milliseconds(10))
        let block = "NATS/1.0\r\nWiber-Replace-Id: \(id)\r\n\r\n"
        let sizes = "\(block.utf8.count) \(block.utf8.count + 3)"
        let publish = "HPUB mail.a.x _INBOX.x \(sizes)\r\n\(block)new"
        let pull = "PUB $JS.API.CONSUMER.MSG.NEXT.mail.workers _INBOX.x 1\r\n1"
        let replies = shop.harness.say(shop.client, publish + "\r\n" + pull)
        #expect(shop.harness.chunks("mail", 0).dropFirst(count + 1).first?.header.kind == first)
        #expect(replies.contains("Wiber-Job-Id") && replies.contains("\nold") == (id == "other"))
    }

    @Test func `a job that gives way to its successor keeps its attempts`() throws {
        let shop = Shop(Shop.settings.merging(["history": "5"]) { $1 })
        shop.publish("old", Self.id)
        let running = try #require(shop.pull())
        shop.publish("new", Self.id)
        shop.answer(running, "-NAK")
        #expect(shop.work() == ["new"])
        let page = shop.ask(JobPage.table, "JOB.LIST.mail.a", #"{"state":"canceled"}"#)
        #expect(page?.jobs.map(\.attempts) == [1])
    }

    @Test func `a successor starts at once, however many others wait`() throws {
        let shop = Shop(["ack_wait": "10m"])
        func addAll(_ version: String) {
            for key in 0..<30 {
                let jobs = (0..<100).map { Shop.Job("\(version)\($0)", "Wiber-Replace-Id: r\($0)") }
                shop.add(jobs, key: "k\(key)")
            }
        }
        addAll("old")
        let worker = Worker(shop.harness, on: 0)
        worker.send(worker.request("$JS.API.CONSUMER.MSG.NEXT.mail.workers", "3000"))
        try #require(worker.waitForMessages(3_000))
        addAll("new")
        for count in 1...4 {
            worker.send("PUB \(worker.ackSubjects[700 * count]) 4\r\n+ACK\r\n")
            shop.harness.run(for: .milliseconds(50))
            #expect(shop.ask(QueueInfo.table, "QUEUE.INFO.mail")?.jobs.waiting == UInt64(count))
        }
    }

    @Test func `a repeated publish does not bring an older change back`() {
        let shop = Shop()
        shop.publish("first", Self.id + ["Nats-Msg-Id: 1"])
        shop.publish("second", Self.id + ["Nats-Msg-Id: 2"])
        #expect(shop.publish("first", Self.id + ["Nats-Msg-Id: 1"]).contains(#""duplicate":true"#))
        #expect(shop.work() == ["second"])
    }

    @Test func `a promoted standby has only the last change`() throws {
        let sites = LaggingStandby()
        try sites.addQueue(Shop.settings)
        let primary = Shop(sites.harness, sites.primary)
        primary.publish("first", Self.id)
        sites.follow()
        sites.passesOutlines = false
        let running = try #require(primary.pull())
        primary.publish("second", Self.id)
        primary.answer(running)
        primary.publish("third", Self.id)
        sites.harness.run(for: .seconds(5))
        sites.promote()
        #expect(Shop(sites.harness, sites.standby).work() == ["third"])
    }
}
