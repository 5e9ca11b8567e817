import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

/// A client of the queue `mail` that adds workflows under the key `a`, and works on their jobs.
///
/// Each job has its ID as its payload.
struct Shop {
    struct Job {
        let id: String
        var headers: [String] = []

        init(_ id: String, _ headers: String...) {
            self.id = id
            self.headers = ["Nats-Msg-Id: \(id)"] + headers
        }

        init(_ id: String, step: Int, of workflow: String = "w", _ headers: String...) {
            self.init(id, "Wiber-Workflow: \(workflow)", "Wiber-Step: \(step)")
            self.headers += headers
        }
    }

    struct Delivery {
        let payload: String
        let text: String
        let ack: String
    }

    static let settings = ["key": "subject:2", "retry": "1h..2h", "replicas": "1"]
    static let order = [
        Job("charge", step: 1), Job("mail1", step: 2), Job("mail2", step: 2), Job("close", step: 3),
    ]
    static let notice = Job("notice", step: 4, "Wiber-Always: true")

    let harness: NodeHarness
    let client: TestClient

    init(nodes: Int = 1, _ settings: [String: String] = [:]) {
        self.init(JobDesk(nodes: nodes, settings).harness)
    }

    /// Connects to the last node.
    init(_ harness: NodeHarness) {
        self.init(harness, Worker(harness, on: harness.machines.count - 1).client)
        harness.say(client, "SUB _INBOX.x 2")
    }

    init(_ harness: NodeHarness, _ client: TestClient) {
        self.harness = harness
        self.client = client
    }

    @discardableResult
    func publish(_ payload: String, key: String = "a", _ headers: [String]) -> String {
        let block = headers.joined(separator: "\r\n")
        return harness.tenantRequest(client, "mail.\(key).x", payload, header: block)
    }

    @discardableResult
    func add(_ job: Job, key: String = "a") -> String { publish(job.id, key: key, job.headers) }

    /// Adds jobs in one atomic batch, and returns the acknowledgement.
    @discardableResult
    func add(_ jobs: [Job], key: String = "a") -> String {
        let frames = jobs.enumerated().map { index, job in
            let isLast = index == jobs.count - 1
            let lines =
                job.headers + ["Nats-Batch-Id: b", "Nats-Batch-Sequence: \(index + 1)"]
                + (isLast ? ["Nats-Batch-Commit: 1"] : [])
            let block = "NATS/1.0\r\n" + lines.map { $0 + "\r\n" }.joined() + "\r\n"
            let sizes = "\(block.utf8.count) \(block.utf8.count + job.id.utf8.count)"
            return "HPUB mail.\(key).x \(isLast ? "_INBOX.x " : "")\(sizes)\r\n\(block)\(job.id)"
        }
        return harness.say(client, frames.joined(separator: "\r\n"))
    }

    func pull() -> Delivery? {
        let text = harness.tenantRequest(
            client,
            "$JS.API.CONSUMER.MSG.NEXT.mail.workers",
            #"{"batch":1,"expires":200000000}"#
        )
        guard text.contains("Wiber-Job-Id"), let payload = text.split(separator: "\n").last else {
            return nil
        }
        return Delivery(payload: String(payload), text: text, ack: client.lastReplySubject)
    }

    func answer(_ job: Delivery, _ verdict: String = "+ACK") {
        harness.tenantRequest(client, job.ack, verdict)
    }

    /// Answers jobs until none is left, and returns their payloads and what they know of lower steps.
    @discardableResult
    func work(killing dying: String...) -> [String] {
        var seen: [String] = []
        while let job = pull() {
            let lower = LowerSteps.allCases.first { job.text.contains("Wiber-Lower-Steps: \($0)") }
            seen.append(job.payload + (lower.map { ":\($0)" } ?? ""))
            answer(
                job,
                dying.contains(job.payload) ? "+TERM boom" : #"+ACK {"result":"\#(job.payload)"}"#
            )
        }
        return seen
    }

    @discardableResult
    func request(_ subject: String, _ payload: String = "") -> String {
        harness.tenantRequest(client, "$JS.API." + subject, payload)
    }

    func ask<Response>(
        _ table: FieldTable<Response>,
        _ subject: String,
        _ payload: String = ""
    ) -> Response? {
        let response = request(subject, payload)
        #expect(!response.contains("err_code"), "\(subject): \(response)")
        return try? table.decode(Array(response.utf8))
    }

    func status(_ name: String = "w") -> WorkflowStatus? {
        ask(WorkflowStatus.table, "JOB.INFO.mail.a", #"{"workflow":"\#(name)"}"#)
    }

    func results(_ fields: String = "") -> JobPage? {
        ask(JobPage.table, "JOB.INFO.mail.a", #"{"workflow":"w","results":true\#(fields)}"#)
    }

    @discardableResult
    func change(_ verb: String, _ fields: String = "") -> UInt64? {
        ask(JobChanges.table, "JOB.\(verb).mail.a", #"{"workflow":"w"\#(fields)}"#)?.changed
    }

    @discardableResult
    func job(_ id: String, _ verb: String = "INFO", _ fields: String = "") -> JobStatus? {
        ask(JobStatus.table, "JOB.\(verb).mail.a", #"{"id":"\#(id)"\#(fields)}"#)
    }

    var messageCount: UInt64? { request("STREAM.INFO.mail").number(of: "messages") }

    /// Lets all nodes see this much free disk space, in MiB.
    func setSpace(_ free: UInt64) {
        for node in harness.machines.indices {
            harness.handle(node, .diskSpace(free: free << 20, of: 100 << 30))
        }
        harness.run(for: .milliseconds(500))
    }

    /// Makes a node the queue's leader, which must then read the workflows from the log.
    func lead(on node: Int) {
        harness.administer(at: 0, .transfer(topic: "mail", node: harness.machines[node].name))
        #expect(harness.run { harness.leader("mail") == node })
        harness.run(for: .seconds(1))
    }
}
