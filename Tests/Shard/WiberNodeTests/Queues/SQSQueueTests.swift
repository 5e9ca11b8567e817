import Testing
import WiberBase
import WiberJSON
import WiberJetStream
import WiberShardContext

/// A NATS client of the queue `mail`, which reads the headers of its replies.
struct QueueCustomer {
    /// The lines of one reply or delivery.
    struct Reply {
        let receipt: String
        let lines: [String]

        var text: String { lines.joined(separator: "\n") }
        var jobID: String { self["Wiber-Job-Id"] ?? "none" }
        var created: UInt64? { self["Wiber-Job-Created"].flatMap { UInt64($0) } }
        var firstDelivery: UInt64? { self["Wiber-First-Delivery"].flatMap { UInt64($0) } }
        var isDuplicate: Bool { text.contains(#""duplicate":true"#) }

        subscript(name: String) -> String? {
            lines.first { $0.hasPrefix("\(name): ") }.map { String($0.dropFirst(name.count + 2)) }
        }
    }

    /// The settings of a standard queue of SQS.
    static let settings = [
        "key": "subject:2", "ids": "uuid", "key_in_flight": "unlimited", "max_running": "120000",
        "attempts": "none", "retry": "0s", "ack_wait": "30s", "expire_after": "96h",
    ]

    let harness: NodeHarness
    private let client: TestClient

    /// Uses a client that has agreed on headers.
    init(_ harness: NodeHarness, _ client: TestClient) {
        self.harness = harness
        self.client = client
        harness.send(client, Array("SUB _INBOX.\(client.name) 99\r\n".utf8))
    }

    /// Connects to the last node.
    init(_ harness: NodeHarness) {
        self.init(harness, Worker(harness, on: harness.machines.count - 1).client)
    }

    @discardableResult
    func send(_ subject: String, _ payload: String = "", _ headers: [String] = []) -> Reply {
        let (count, start) = (client.deliveries.count, client.replies.count)
        let block = "NATS/1.0\r\n" + headers.map { $0 + "\r\n" }.joined() + "\r\n"
        let sizes = "\(block.utf8.count) \(block.utf8.count + payload.utf8.count)"
        let frame = "HPUB \(subject) _INBOX.\(client.name) \(sizes)\r\n\(block)\(payload)\r\n"
        harness.send(client, Array(frame.utf8))
        #expect(harness.run { client.deliveries.count > count }, "\(subject)")
        harness.run(for: .milliseconds(20))
        let words = client.deliveries.last?.split(separator: " ") ?? []
        let receipt = words.first { $0.hasPrefix("$JS.ACK") } ?? ""
        return Reply(receipt: String(receipt), lines: Array(client.replies[start...]))
    }

    @discardableResult
    func publish(_ headers: String..., key: String = "acme", payload: String = "x") -> Reply {
        send("mail.\(key)", payload, headers)
    }

    /// Asks for a job with its times; without one, the reply has no receipt.
    func pull(from queue: String = "mail") -> Reply {
        let request = #"{"batch":1,"no_wait":true,"wiber_times":true}"#
        return send("$JS.API.CONSUMER.MSG.NEXT.\(queue).workers", request)
    }
}

@Suite("A queue has what SQS needs")
struct SQSQueueTests {
    private func desk(nodes: Int = 1, _ settings: [String: String] = [:]) -> JobDesk {
        JobDesk(nodes: nodes, QueueCustomer.settings.merging(settings) { $1 }) {
            $0.app = AppSettings()
        }
    }

    // MARK: UUIDs

    @Test(arguments: [0, 999_999, 1_798_000_000_123_456_789] as [UInt64])
    func `a UUID has version 7, and its job's timestamp`(time: UInt64) {
        let source = JobUUID.Source(queue: "mail")
        let uuid = JobUUID(created: Timestamp(time), in: source)
        let text = String(decoding: uuid.text, as: UTF8.self)
        #expect(text.split(separator: "-").map(\.count) == [8, 4, 4, 4, 12])
        #expect(uuid.text[14] == UInt8(ascii: "7") && "89ab".utf8.contains(uuid.text[19]))
        #expect(JobUUID(text: uuid.text) == uuid && uuid.created == Timestamp(time))
        #expect(JobUUID(text: uuid.text.dropLast()) == nil)
        #expect(source != JobUUID.Source(queue: "mail2"))
    }

    @Test(arguments: [1, 3])
    func `the reply to a duplicate names the first job, also after a restart`(nodes: Int) {
        let desk = desk(nodes: nodes)
        let customer = QueueCustomer(desk.harness)
        let first = customer.publish("Nats-Msg-Id: @a", "Wiber-Delay: 1h")
        let created = JobUUID(text: first.jobID.utf8)?.created
        #expect(created != nil && !first.isDuplicate, "\(first.text)")
        #expect(desk.job("INFO", first.jobID)?.created == created)
        let other = customer.publish("Nats-Msg-Id: @a", key: "other")
        #expect(!other.isDuplicate && other.jobID != first.jobID)
        #expect(desk.job("CANCEL", first.jobID)?.state == .canceled)
        // An ID that is the UUID of another job does not hide that job's outcome.
        #expect(!customer.publish("Nats-Msg-Id: \(first.jobID)").isDuplicate)

        let restarted = desk.restarted()
        let again = QueueCustomer(desk.harness).publish("Nats-Msg-Id: @a")
        #expect(again.isDuplicate && again.jobID == first.jobID, "\(again.text)")
        let status = restarted.job("INFO", first.jobID)
        #expect(status?.state == .canceled && status?.created == created)
    }

    @Test func `with the scope queue, all keys share their IDs`() {
        let customer = QueueCustomer(desk(["dedup_scope": "queue"]).harness)
        let first = customer.publish("Nats-Msg-Id: a")
        let second = customer.publish("Nats-Msg-Id: a", key: "other")
        #expect(second.isDuplicate && second.jobID == first.jobID)
        #expect(customer.publish("Wiber-Unique-Id: a").text.contains("gives each job a UUID"))
    }

    @Test func `the jobs of a burst, a batch and a schedule get UUIDs of their own`() throws {
        let desk = desk(["atomic_batches": "true"])
        let customer = QueueCustomer(desk.harness)
        let batch = ["Nats-Batch-Id: b", "Nats-Batch-Sequence: 1"]
        customer.send("mail.acme", "x", batch)
        let commit = ["Nats-Batch-Id: b", "Nats-Batch-Sequence: 2", "Nats-Batch-Commit: 1"]
        #expect(customer.send("mail.acme", "x", commit).text.contains(#""count":2"#))
        let burst = String(repeating: "PUB mail.acme 1\r\nx\r\n", count: 5)
        desk.worker.send(burst)
        let schedule = #"{"cron":"@every 1s","subject":"mail.acme","overlap":"skip"}"#
        #expect(desk.ask(ScheduleInfo.table, "SCHEDULE.CREATE.mail.tick", schedule) != nil)
        desk.harness.run(for: .seconds(5))
        let page = try #require(desk.ask(JobPage.table, "JOB.LIST.mail", #"{"state":"waiting"}"#))
        #expect(page.jobs.count == 8)
        #expect(page.jobs.allSatisfy { JobUUID(text: $0.id.utf8)?.created == $0.created })
    }

    @Test func `an HTTP publish gets the UUID, and a pull waits for poll_wait`() {
        let desk = desk(nodes: 3, ["poll_wait": "0s"])
        let worker = HTTPWorker(desk.harness)
        worker.begin("topics/mail/consumers/workers/next")
        desk.harness.run(for: .seconds(1))
        #expect(worker.client.rawInput?.isEmpty == false && worker.finish().status == 204)
        let id = JSONObject(Array(worker.post("publish/mail.acme", "x").body.utf8))?.text("job_id")
        #expect(JobUUID(text: (id ?? "").utf8) != nil)
        #expect(worker.next()["Wiber-Job-Id"] == id)
    }

    // MARK: Delays

    @Test func `the queue's delay keeps the order, and yields to a job's own`() {
        let desk = desk(["delay": "10s", "key_in_flight": "1"])
        let customer = QueueCustomer(desk.harness)
        let ids = (0..<5).map { _ in customer.publish().jobID }
        let urgent = customer.publish("Wiber-Delay: 0s", key: "other").jobID
        #expect(desk.counts == [.delayed: 5, .waiting: 1])
        #expect(customer.pull().jobID == urgent)
        desk.harness.run(for: .seconds(11))
        for id in ids {
            let job = customer.pull()
            #expect(job.jobID == id && job.created == JobUUID(text: id.utf8)?.created.rawValue)
            customer.send(job.receipt, "+ACK")
        }
    }

    // MARK: Times and leases

    @Test(arguments: ["uuid", "publisher"], ["0s", "2s"])
    func `the time of the first delivery outlasts leaders`(ids: String, retry: String) {
        let desk = desk(nodes: 3, ["ids": ids, "retry": retry])
        var customer = QueueCustomer(desk.harness)
        customer.publish()
        desk.harness.run(for: .seconds(1))
        let first = customer.pull()
        #expect(first.firstDelivery ?? 0 > first.created ?? .max, "\(first.text)")
        var last = first
        for restarts in [false, true] {
            customer.send(last.receipt, "-NAK")
            desk.harness.run(for: .milliseconds(500))
            if restarts { _ = desk.restarted() } else { desk.lead(on: 1) }
            desk.harness.run(for: .seconds(5))
            customer = QueueCustomer(desk.harness)
            last = customer.pull()
            #expect(last.firstDelivery == first.firstDelivery && last.created == first.created)
        }
    }

    @Test(arguments: ["Wiber-Job-Created", "wiber-first-delivery"])
    func `a publisher cannot forge a time`(name: String) {
        #expect(
            QueueCustomer(desk().harness).publish("\(name): 1").text.contains("only the server")
        )
    }

    @Test func `with an ack wait of 0, a job is due again at once`() throws {
        let desk = desk(["ack_wait": "0s"])
        let customer = QueueCustomer(desk.harness)
        #expect(try texts(of: plan(desk))["ack_wait"] == "0s")
        let id = customer.publish().jobID
        let first = customer.pull()
        #expect(desk.ask(QueueInfo.table, "QUEUE.INFO.mail")?.dueRetries == 1)
        #expect(customer.pull().jobID == id)
        #expect(customer.send(first.receipt, "+ACK").text.contains("applied"))
        #expect(desk.state(id) == .done)
    }

    @Test func `a lease of 0 frees a job, which its old receipt still finishes`() {
        let desk = desk()
        let customer = QueueCustomer(desk.harness)
        let id = customer.publish().jobID
        let first = customer.pull()
        #expect(customer.pull().receipt.isEmpty)
        #expect(customer.send(first.receipt, #"+WPI {"lease":0}"#).text.contains("applied"))
        let second = customer.pull()
        #expect(second.jobID == id)
        #expect(customer.send(first.receipt, #"+WPI {"lease":0}"#).text.contains("stale"))
        for job in [first, second] {
            #expect(customer.send(job.receipt, "+ACK").text.contains("applied"))
        }
        #expect(desk.counts == [:])
    }

    // MARK: Purges and counts

    @Test(arguments: ["uuid", "publisher"])
    func `a complete purge leaves no job and no ID`(ids: String) throws {
        let desk = desk(nodes: 3, ["ids": ids, "key_in_flight": "1"])
        let customer = QueueCustomer(desk.harness)
        for id in ["a", "b"] { customer.publish("Nats-Msg-Id: \(id)") }
        customer.publish("Nats-Msg-Id: c", "Wiber-Delay: 1h")
        let running = customer.pull()
        #expect(desk.text("QUEUE.PURGE.mail.acme", #"{"ids":true}"#).contains("all keys"))
        let options = #"{"running":true,"ids":true}"#
        let purge = try #require(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail", options))
        #expect(purge.removed == 3 && purge.canceling == 0)
        #expect(desk.counts == [:])
        #expect(customer.send(running.receipt, "+ACK").text.contains("stale"))
        #expect(!customer.publish("Nats-Msg-Id: a", payload: "new").isDuplicate)
        #expect(customer.pull().lines.contains("new"))

        _ = desk.restarted()
        let next = QueueCustomer(desk.harness)
        #expect(next.publish("Nats-Msg-Id: a").isDuplicate)
        #expect(!next.publish("Nats-Msg-Id: b").isDuplicate)
    }

    @Test func `concurrent requests for the counts are all current`() {
        let desk = desk(nodes: 3)
        let customer = QueueCustomer(desk.harness)
        for count in 1...3 {
            customer.publish()
            let start = desk.worker.client.replies.count
            desk.worker.send(
                String(repeating: desk.worker.request("$JS.API.QUEUE.INFO.mail"), count: 100)
            )
            func answers() -> Int {
                desk.worker.client.replies[start...].count { $0.contains(#""waiting":\#(count),"#) }
            }
            #expect(desk.harness.run { answers() == 100 })
        }
    }

    // MARK: Sizes

    @Test func `the headers of Wiber do not count toward the size of a job`() {
        let desk = desk(["max_message_size": "1024"])
        let customer = QueueCustomer(desk.harness)
        let full = String(repeating: "x", count: 1_024)
        let stored = customer.publish("Nats-Msg-Id: a", "Wiber-Sender: ada", payload: full)
        #expect(JobUUID(text: stored.jobID.utf8) != nil)
        #expect(customer.publish("Own: a", payload: full).text.contains("error"))
        #expect(customer.publish("Wiber-Sender: ada", payload: full + "x").text.contains("error"))
    }

    @Test func `the largest job is delayed, dies, is retried and is restored`() throws {
        let settings = QueueCustomer.settings.merging(["max_message_size": "1MiB", "delay": "1s"]) {
            $1
        }
        let desk = JobDesk(nodes: 3, settings) { $0.limits.clients.payloadBytes = 2 << 20 }
        let customer = QueueCustomer(desk.harness)
        let name = "Wiber-Attribute-a"
        let value = String(repeating: "v", count: JobSize.headersMax - name.count - 16)
        let payload = String(repeating: "x", count: 1 << 20)
        #expect(customer.publish("\(name): \(value)v").text.contains("48 KiB"))
        let id = customer.publish("\(name): \(value)", payload: payload).jobID
        desk.harness.run(for: .seconds(2))
        customer.send(customer.pull().receipt, "+TERM " + String(repeating: "\\", count: 5_000))
        desk.harness.run(for: .seconds(1))

        // The new cluster has the default max_payload.
        let new = NodeHarness.stream(nodes: 3)
        new.run(for: .seconds(60))
        try new.restore(desk.harness.backUp("mail", at: 0), as: "mail", at: 0, keepsSubjects: true)
        #expect(new.run { new.isSettled("mail") })
        #expect(JobDesk(new).job("RETRY", id)?.state == .waiting)
        let job = QueueCustomer(new).pull()
        let isIntact = job[name] == value && job.lines.contains(payload)
        #expect(isIntact && job.created == JobUUID(text: id.utf8)?.created.rawValue)
    }

    // MARK: Copies

    private func fill(_ customer: QueueCustomer) -> QueueCustomer.Reply {
        customer.publish("Nats-Msg-Id: purged")
        customer.send("$JS.API.QUEUE.PURGE.mail", #"{"running":true,"ids":true}"#)
        customer.publish("Nats-Msg-Id: kept", payload: String(repeating: "x", count: 1_024))
        let job = customer.pull()
        customer.send(job.receipt, #"-NAK {"delay":100000000000}"#)
        customer.harness.run(for: .seconds(15))
        return job
    }

    private func check(_ customer: QueueCustomer, has first: QueueCustomer.Reply) {
        customer.harness.run(for: .seconds(120))
        let job = customer.pull()
        #expect(job.jobID == first.jobID && job.firstDelivery == first.firstDelivery)
        let again = customer.publish("Nats-Msg-Id: kept")
        #expect(again.isDuplicate && again.jobID == first.jobID)
        #expect(!customer.publish("Nats-Msg-Id: purged").isDuplicate)
    }

    @Test func `a backup has the UUIDs, the times and the freed IDs`() throws {
        let old = desk().harness
        let first = fill(QueueCustomer(old))
        let new = NodeHarness.stream(nodes: 1)
        new.run(for: .seconds(30))
        try new.restore(old.backUp("mail", at: 0), as: "mail", at: 0, keepsSubjects: true)
        #expect(new.run { new.isSettled("mail") })
        check(QueueCustomer(new), has: first)
    }

    @Test func `a standby has the UUIDs, the times and the freed IDs`() throws {
        let sites = LaggingStandby()
        try sites.addQueue(
            QueueCustomer.settings.merging(["replicas": "1", "max_message_size": "1024"]) { $1 }
        )
        sites.follow()
        let first = fill(QueueCustomer(sites.harness, sites.primary))
        sites.promote()
        check(QueueCustomer(sites.harness, sites.standby), has: first)
    }

    // MARK: Settings

    private func plan(_ desk: JobDesk) throws -> QueuePlan {
        func config(_ subject: String) -> JSONObject {
            JSONObject(Array(desk.text(subject).utf8))?.object("config") ?? JSONObject()
        }
        let stream = config("STREAM.INFO.mail").bytes
        return try QueuePlan("mail", stream: stream, consumer: config("CONSUMER.INFO.mail.workers"))
    }

    private func texts(of plan: QueuePlan) -> [String: String] {
        Dictionary(uniqueKeysWithValues: QueueSetting.all.map { ($0.name, plan.text(of: $0)) })
    }

    @Test func `the settings read back, and only some can change`() throws {
        let given = ["delay": "1m30s", "poll_wait": "0s", "ids": "uuid", "dedup_scope": "queue"]
        var plan = try plan(desk(given).restarted())
        #expect(texts(of: plan).filter { given[$0.key] != nil } == given)
        try plan.change(["delay": "0s", "poll_wait": "none", "ordered": "true"])
        #expect(plan.topic.stream.queue?.delay == 0 && plan.topic.stream.queue?.pollWait == nil)
        #expect(plan.isOrdered)
        for change in [["ids": "publisher"], ["dedup_scope": "key"], ["poll_wait": "3m"]] {
            #expect(throws: QueuePlan.Invalid.self) { try plan.change(change) }
        }
        #expect(throws: QueuePlan.Invalid.self) { try QueuePlan("mail", ["dedup_scope": "queue"]) }
    }

    @Test(arguments: [("delay", "poll_wait"), ("ack_wait", "retry")])
    func `an edit does not undo one that has come between`(one: String, other: String) throws {
        let desk = desk(nodes: 3, ["description": "a b", "quota_bytes": "1MiB"])
        func edit(_ name: String, from old: QueuePlan) throws -> Bool {
            var new = old
            try new.change([name: "7s"])
            let responses = new.updates(from: old).map { desk.harness.response(to: $0, at: 2) }
            #expect(responses.count == 1)
            return !responses.joined().contains(APIError.settingsChanged.text)
        }
        let old = try plan(desk)
        #expect(try edit(one, from: old))
        #expect(try edit(one, from: old), "A request can be repeated.")
        #expect(try !edit(other, from: old))
        #expect(try edit(other, from: plan(desk)))
        let texts = try texts(of: plan(desk))
        #expect(texts[one] == "7s" && texts[other] == "7s")
    }

    @Test func `a node runs 200 queues, whose names can have a tilde`() {
        let harness = desk().harness
        let names = ["~KV_a", "a~b"] + (0..<198).map { "q\($0)" }
        for name in names { harness.addQueue(name, QueueCustomer.settings) }
        let customer = QueueCustomer(harness)
        for name in names.prefix(2) + names.suffix(1) {
            let id = customer.send("\(name).~", "x").jobID
            #expect(JobUUID(text: id.utf8) != nil && customer.pull(from: name).jobID == id)
        }
    }
}
