import Testing
import WiberAuth
import WiberBase
import WiberJSON
import WiberJetStream
import WiberShardContext

/// All requests go through a follower.
@Suite("Adding jobs, and workflows on the application port")
struct HTTPAddingTests {
    private static let order = #"""
        {"key": "acme.com", "workflow": "order/1", "jobs": [
          {"kind": "charge", "id": "charge", "step": 1, "payload": {"eur": 5}},
          {"kind": "mail", "step": 2},
          {"kind": "notice", "id": "notice", "step": 3, "always": true}]}
        """#
    private static let workflow = "queues/mail/workflows/order%2F1"

    private let desk: JobDesk
    private let worker: HTTPWorker

    init() {
        desk = JobDesk(nodes: 3) {
            $0.app = AppSettings()
            $0.limits.clients.payloadBytes = 16 << 10
        }
        worker = HTTPWorker(desk.harness)
    }

    private func add(_ json: String, _ field: String = "A: b") -> HTTPWorker.Response {
        worker.ask("POST", "queues/mail/jobs", json, fields: "Host: localhost\r\n\(field)")
    }

    private func get(_ path: String) -> JSONObject {
        let response = worker.ask("GET", path)
        #expect(response.status == 200, "\(response.body)")
        return JSONObject(Array(response.body.utf8)) ?? JSONObject()
    }

    private func many(_ count: Int, _ job: String = "{}") -> String {
        #"{"key":"acme","jobs":[\#(Array(repeating: job, count: count).joined(separator: ","))]}"#
    }

    // MARK: Adding

    @Test func `a full request is added, and may exceed max_payload`() {
        let job = #"{"text":"\#(String(repeating: "x", count: 10))"}"#
        let response = add(many(1_000, job))
        #expect(response.body.number(of: "added") == 1_000, "\(response.body.prefix(300))")
        #expect(desk.state("@1") == .waiting && response.body.contains(#""ids":["@1","@2","#))
        let large = #"{"text":"\#(String(repeating: "x", count: 17 << 10))"}"#
        #expect(add(many(1, large)).body.contains("max_payload"))
        #expect(add(many(1_001)).summary == "413 too_long")
        #expect(desk.counts == [.waiting: 1_000])
    }

    @Test func `an Idempotency-Key makes a request safe to repeat, but not to reuse`() {
        let key = "Idempotency-Key: k"
        #expect(
            add(many(2), key).body
                == #"{"added":2,"duplicates":0,"replaced":0,"ids":["k:1","k:2"]}"#
        )
        #expect(
            add(many(2), key).body
                == #"{"added":0,"duplicates":2,"replaced":0,"ids":["k:1","k:2"]}"#
        )
        let reused = add(many(3, #"{"text":"other"}"#), key)
        #expect(reused.summary == "422 key_reused")
        #expect(reused.body.contains("its own key. (job 1 of the batch)"))
        #expect(desk.counts == [.waiting: 2])
    }

    @Test(arguments: [
        #"{"stpe":2}"#, #"{"delay":"soon"}"#, #"{"step":2}"#, #"{"id":"@7"}"#,
        #"{"subject":"other.acme"}"#,
    ])
    func `one invalid job is named, and keeps all others out`(job: String) {
        desk.add("known")
        let response = add(#"{"key":"acme","jobs":[{"id":"known"},{},\#(job)]}"#)
        #expect(response.status == 400 && response.body.contains("(job 3 of"), "\(response.body)")
        #expect(desk.counts == [.waiting: 1])
    }

    @Test(arguments: ["mail", "none"])
    func `an empty list is refused, so that no unknown queue seems to exist`(queue: String) {
        let response = worker.post("queues/\(queue)/jobs", many(0))
        #expect(response.status == 400 && response.body.contains("empty"), "\(response.body)")
    }

    @Test func `an option in a header of the request is refused, and a trace reaches each job`() {
        #expect(add(many(1), "Wiber-Delay: 1h").status == 400)
        #expect(add(many(1), "baggage: a=1").status == 200)
        #expect(worker.next()["baggage"] == "a=1")
    }

    @Test func `each job needs the permission for its subject`() {
        let rules = SubjectRules(
            allowTemplates: ["mail.acme.>"].compactMap { RuleTemplate($0) },
            denyTemplates: []
        )
        desk.harness.restrict(Permissions(publish: rules), anonymous: "bob")
        desk.harness.run(for: .milliseconds(100))
        let bob = HTTPWorker(desk.harness)
        let own = #"{"key":"acme","kind":"a","id":"a"}"#
        let refused = bob.post("queues/mail/jobs", #"{"jobs":[\#(own),{"key":"zeta"}]}"#)
        #expect(refused.summary == "403 forbidden" && refused.body.contains("(job 2 of"))
        #expect(bob.post("queues/none/jobs", #"{"jobs":[\#(own)]}"#).summary == "403 forbidden")
        #expect(bob.post("queues/mail/jobs", #"{"jobs":[\#(own)]}"#).body.number(of: "added") == 1)
    }

    @Test func `a mapping applies, but cannot take a job out of its queue`() {
        let mappings =
            MessageGateTests.mapping("mail.old", to: "mail.acme")
            + MessageGateTests.mapping("mail.gone", to: "elsewhere")
        desk.harness.handle(2, .mappingsReloaded(mappings))
        #expect(add(#"{"jobs":[{"key":"old","id":"a"},{"key":"gone"}]}"#).status == 409)
        #expect(add(#"{"jobs":[{"key":"old","id":"a"}]}"#).body.number(of: "added") == 1)
        #expect(desk.state("a", key: "acme") == .waiting)
    }

    @Test func `a leader that fails before its reply leaves the outcome unknown`() {
        desk.harness.isolate(0)
        worker.begin("queues/mail/jobs", many(2))
        desk.harness.run(for: .seconds(35))
        #expect(worker.finish().summary == "504 unknown")
    }

    @Test func `a cluster that may have a leader of release 0.4 refuses the new requests`() {
        let old = JobDesk {
            $0.app = AppSettings()
            $0.release = .previous
        }
        let client = HTTPWorker(old.harness)
        #expect(client.post("queues/mail/jobs", many(1)).summary == "409 bad_state")
        #expect(client.post("queues/mail/jobs/a/skip?key=acme").summary == "409 bad_state")
        #expect(old.publish("x", "Wiber-Workflow: w", "Wiber-Step: 2").contains("version 0.5"))
        #expect(old.counts == [:])
    }

    // MARK: Replacing

    @Test func `every acknowledgement says that a job was replaced`() {
        let header = "Wiber-Replace-Id: r"
        #expect(!desk.publish("1", header).contains("replaced"))
        let reply = desk.publish("2", header)
        #expect(reply.contains(#""replaced":true"#) && !reply.contains("val"), "\(reply)")
        let fields = "Host: localhost\r\n\(header)"
        let body = worker.ask("POST", "publish/mail.acme", "3", fields: fields).body
        #expect(body.contains(#""replaced":true,"job_id":"r"}"#), "\(body)")
        let batch = add(#"{"key":"acme","jobs":[{"replace_id":"r"},{"id":"a"}]}"#).body
        #expect(batch == #"{"added":1,"duplicates":0,"replaced":1,"ids":["r","a"]}"#)

        let client = desk.harness.natsClient(2)
        let start = ["Nats-Batch-Id: b", "Nats-Batch-Sequence: 1", "Wiber-Delay: 1h", header]
        let end = ["Nats-Batch-Id: b", "Nats-Batch-Sequence: 2", "Nats-Batch-Commit: 1"]
        desk.harness.begin(client, "mail.acme", start)
        desk.harness.begin(client, "mail.acme", end + ["Nats-Msg-Id: a"])
        desk.harness.run(for: .seconds(1))
        #expect(
            client.replies.last?.contains(#""count":2,"duplicates":1,"replaced_jobs":1"#) == true
        )
        #expect(desk.counts == [.waiting: 1, .delayed: 1])
    }

    // MARK: Workflows

    @Test func `a workflow runs in steps, and is found by the key that added it`() {
        #expect(add(Self.order).body.number(of: "added") == 3)
        #expect(add(Self.order).body.number(of: "duplicates") == 3)
        let sqs = SQSClient(desk.harness).attributes(queue: "mail")
        #expect(sqs.text("ApproximateNumberOfMessagesDelayed") == "2")

        let charge = worker.next()
        #expect(charge.body == #"{"eur": 5}"# && charge["Wiber-Workflow"] == "order/1")
        #expect(charge["Wiber-Step"] == "1" && !charge.head.contains("Workflow-Place"))
        #expect(worker.next().status == 204)
        #expect(worker.answer(charge, "ack", "7") == "204")
        #expect(worker.answer(worker.next(), "ack") == "204")
        let list = worker.post("topics/mail/consumers/workers/pull?wait=2s").body
        #expect(list.contains(#""workflow":"order/1","step":3,"lower_steps":"done""#), "\(list)")
        #expect(!list.contains("Workflow-Place"))

        for key in ["acme.com", "acme~2Ecom"] {
            #expect(get("\(Self.workflow)?key=\(key)&wait=1s").text("state") == "running")
        }
        #expect(get("\(Self.workflow)?key=acme.org").text("state") == "unknown")
        let results = get("\(Self.workflow)/results?key=acme.com&step=1").objects("jobs")
        #expect(results.map { $0.number("result") } == [7])
        #expect(get("queues/mail/workflows?state=running").objects("workflows").count == 1)
        #expect(get("queues/mail/workflows?state=stuck").objects("workflows").isEmpty)
        let late = #"{"key":"acme.com","workflow":"order/1","jobs":[{"step":1}]}"#
        #expect(add(late).summary == "409 step_closed")
    }

    @Test(arguments: [
        ("workflows/order%2F1/retry", "running", "waiting"),
        ("workflows/order%2F1/skip", "running", "done"), ("jobs/charge/skip", "running", "done"),
        ("workflows/order%2F1/cancel", "canceled", "canceled"),
    ])
    func `an operator ends a stuck step`(action: String, workflow: String, job: String) {
        #expect(add(Self.order).status == 200)
        #expect(worker.answer(worker.next(), "terminate") == "204")
        #expect(worker.next()["Wiber-Lower-Steps"] == "stuck")
        #expect(get("\(Self.workflow)?key=acme.com").text("state") == "stuck")
        #expect(worker.post("queues/mail/\(action)?key=acme.com").status == 200)
        #expect(get("\(Self.workflow)?key=acme.com").text("state") == workflow)
        #expect(get("queues/mail/jobs/charge?key=acme.com").text("state") == job)
    }

    @Test func `a request for a missing workflow, or for a wrong state, is refused`() {
        #expect(worker.post("\(Self.workflow)/retry?key=acme").summary == "404 no_workflow")
        #expect(worker.ask("GET", "queues/mail/workflows?state=dead").status == 400)
    }
}
