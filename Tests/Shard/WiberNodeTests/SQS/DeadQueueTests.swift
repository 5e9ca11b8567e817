import Testing
import WiberAuth
import WiberBase
import WiberJSON
import WiberJetStream
import WiberMeta
import WiberShardContext

@Suite("Dead jobs move to a dead-letter queue")
struct DeadQueueTests {
    private typealias Desk = DeadQueueDesk

    private let desk = Desk()
    private var sqs: SQSClient { desk.sqs }
    private var harness: NodeHarness { desk.harness }

    private func hold(_ change: BackupHolds.Change) -> AdminOutcome? {
        harness.administer(at: 2, .note(.hold(BackupHolds.Hold(id: 7, account: .global), change)))
    }

    @Test func `a message keeps its ID, its group, its attributes and its count of receives`() {
        let more =
            #""MessageGroupId":"a.b","MessageAttributes":{"k":{"DataType":"String","StringValue":"v"}}"#
        let id = sqs.send("one", more).json.text("MessageId")
        let all = #""VisibilityTimeout":0,"AttributeNames":["All"],"MessageAttributeNames":["All"]"#
        let before = sqs.receive(all).messages.first?.object("Attributes")
        #expect(sqs.receive().bodies.isEmpty)
        harness.run(for: .seconds(2))
        #expect(desk.counts == [0, 1])
        let moved = sqs.receive(all, queue: "dlq").messages.first
        let after = moved?.object("Attributes")
        #expect(moved?.text("MessageId") == id && after?.text("MessageGroupId") == "a.b")
        #expect(moved?.object("MessageAttributes")?.object("k")?.text("StringValue") == "v")
        #expect(after?.text("ApproximateReceiveCount") == "2")
        #expect(after?.text("SentTimestamp") == before?.text("SentTimestamp"))
        #expect(after?.text("DeadLetterQueueSourceArn") == Desk.arn("q"))
    }

    @Test(arguments: [false, true])
    func `a message can be deleted until a receive would get it again`(hasElection: Bool) {
        sqs.send("slow")
        let receipt = sqs.receive(#""VisibilityTimeout":1"#).receipt
        harness.run(for: .seconds(3))
        if hasElection { desk.lead("q", on: harness.leader("q") == 0 ? 1 : 0) }
        harness.run(for: .seconds(3))
        #expect(desk.counts == [0, 0] && sqs.counts == ["1", "0", "0"])
        #expect(sqs.call("DeleteMessage", receipt).outcome == "OK")
        #expect(sqs.receive().bodies.isEmpty)
        harness.run(for: .seconds(2))
        #expect(desk.counts == [0, 0] && sqs.counts == ["0", "0", "0"])
    }

    @Test func `the receive that moves a message gets the next one`() {
        for body in ["a", "b"] { sqs.send(body) }
        #expect(sqs.receive(#""VisibilityTimeout":0"#).bodies == ["a"])
        #expect(sqs.receive().bodies == ["b"])
        harness.run(for: .seconds(2))
        #expect(desk.counts == [0, 1])
    }

    @Test func `a policy reads back as it was set, and names its sources`() {
        let text = #"{ "maxReceiveCount": "3", "deadLetterTargetArn": "arn:aws:sqs:eu-1:0:dlq" }"#
        #expect(
            sqs.call("SetQueueAttributes", Desk.attribute("RedrivePolicy", text)).outcome == "OK"
        )
        #expect(sqs.attributes().text("RedrivePolicy") == text)
        #expect(sqs.call("CreateQueue", Desk.policy("dlq", 3)).outcome == "OK")
        #expect(sqs.call("CreateQueue", Desk.policy("dlq", 4)).outcome == "QueueNameExists")
        let sources = sqs.call("ListDeadLetterSourceQueues", queue: "dlq").json.texts("queueUrls")
        #expect(sources == ["http://localhost/123456789012/q"])
        #expect(sqs.call("SetQueueAttributes", Desk.attribute("RedrivePolicy", "")).outcome == "OK")
        #expect(sqs.attributes()["RedrivePolicy"] == nil)
        desk.kill(["stays"])
        #expect(desk.counts == [0, 0] && sqs.counts == ["1", "0", "0"])
    }

    @Test(arguments: [
        ("q", "missing", "does not exist"), ("q", "q", "itself"), ("dlq", "q", "lead back"),
        ("q", "mail", "ids: uuid"), ("q", "closed", "RedriveAllowPolicy"),
        ("q", "narrow", "default subjects"),
    ])
    func `a target that does not fit is refused`(source: String, target: String, reason: String) {
        let denial = Desk.attribute("RedriveAllowPolicy", #"{"redrivePermission":"denyAll"}"#)
        #expect(sqs.call("CreateQueue", denial, queue: "closed").outcome == "OK")
        harness.addQueue("narrow", ["key": "subject:2", "ids": "uuid", "subjects": "narrow.a"])
        let reply = sqs.call("SetQueueAttributes", Desk.policy(target, 5), queue: source)
        #expect(reply.outcome == "InvalidParameterValue")
        #expect(reply.json.text("message")?.contains(reason) == true)
        guard source != target, source != "dlq" else { return }
        let creation = sqs.call("CreateQueue", Desk.policy(target, 5), queue: "new")
        #expect(creation.outcome == "InvalidParameterValue")
    }

    @Test func `a user cannot send dead jobs where it may not publish`() {
        let rules = SubjectRules(allow: ["$JS.API.>", "own.>"].compactMap { SubjectRule($0) })
        harness.restrict(Permissions(publish: rules), anonymous: "bob")
        let bob = SQSClient(harness)
        #expect(bob.call("CreateQueue", Desk.policy("dlq"), queue: "own").outcome == "AccessDenied")
        #expect(bob.call("CreateQueue", queue: "own").outcome == "OK")
        let edit = bob.call("SetQueueAttributes", Desk.policy("dlq"), queue: "own")
        let task = bob.call("StartMessageMoveTask", #""SourceArn":"dlq""#)
        #expect(edit.outcome == "AccessDenied" && task.outcome == "AccessDenied")
    }

    @Test func `a missing target blocks the jobs, beyond dead_max_age`() throws {
        try desk.edit("q", ["dead_max_age": "1s"])
        sqs.call("DeleteQueue", queue: "dlq")
        desk.kill(["a", "b"])
        harness.run(for: .seconds(5))
        #expect(desk.info("q").moving == 2 && desk.info("q").moveProblem.contains("not exist"))
        sqs.call("CreateQueue", queue: "dlq")
        harness.run(for: .seconds(2))
        #expect(desk.counts == [0, 2] && sqs.receive(queue: "dlq").bodies == ["a", "b"])
    }

    @Test func `blocked jobs count as messages in flight`() {
        sqs.call("DeleteQueue", queue: "dlq")
        desk.kill(["a", "b"])
        #expect(sqs.counts == ["0", "2", "0"])
    }

    @Test func `a target with other subjects takes no jobs`() throws {
        sqs.call("DeleteQueue", queue: "dlq")
        harness.addQueue("dlq", ["key": "subject:2", "ids": "uuid", "subjects": "payments.>"])
        desk.kill(["a", "b"])
        #expect(desk.counts == [2, 0] && desk.info("q").moveProblem.contains("default subjects"))
        try desk.edit("dlq", ["subjects": "dlq.>"])
        #expect(desk.counts == [0, 2])
    }

    @Test func `a dead-letter queue keeps its subjects`() throws {
        let plan = try QueuePlan(
            "dlq",
            ["key": "subject:2", "ids": "uuid", "subjects": "payments.>"]
        )
        #expect(harness.response(to: plan.updates[0]).contains("default subjects"))
    }

    @Test func `a full target blocks the jobs, which can be retried or sent elsewhere`() throws {
        try desk.edit("dlq", ["quota_messages": "1"])
        desk.kill(["a", "b", "c"])
        #expect(desk.counts == [2, 1] && desk.info("q").moveProblem.contains("is full"))
        #expect(desk.desk.text("JOB.RETRY.q", #"{"state":"dead"}"#).number(of: "changed") == 2)
        #expect(
            sqs.receive(#""MaxNumberOfMessages":2,"VisibilityTimeout":0"#).bodies == ["b", "c"]
        )
        sqs.call("CreateQueue", queue: "other")
        harness.run(for: .seconds(2))
        #expect(sqs.call("SetQueueAttributes", Desk.policy("other")).outcome == "OK")
        #expect(sqs.receive().bodies.isEmpty)
        harness.run(for: .seconds(3))
        #expect(desk.counts == [0, 1] && sqs.receive(queue: "other").bodies == ["b", "c"])
    }

    @Test func `earlier dead jobs follow a new setting, and expired ones stay`() throws {
        try desk.edit("q", ["dead_queue": "none", "expire_after": "5s"])
        desk.kill(["failed"])
        sqs.send("expired")
        harness.run(for: .seconds(6))
        #expect(desk.counts == [2, 0])
        try desk.edit("q", ["dead_queue": "dlq"])
        sqs.send("expired too")
        harness.run(for: .seconds(6))
        #expect(desk.counts == [2, 1] && sqs.receive(queue: "dlq").bodies == ["failed"])
    }

    @Test func `a new leader does not repeat a job that has ended long ago in the target`() throws {
        try desk.edit("dlq", ["dedup_window": "1s"])
        desk.lead("q", on: 0)
        #expect(hold(.begin) == .done)
        desk.kill(["a"])
        #expect(desk.counts == [1, 1])
        for verb in ["RETRY", "CANCEL"] {
            #expect(desk.desk.text("JOB.\(verb).q", #"{"state":"dead"}"#).contains("to queue dlq"))
        }
        sqs.call("DeleteMessage", sqs.receive(queue: "dlq").receipt, queue: "dlq")
        harness.run(for: .seconds(10))
        harness.kill(0)
        harness.run(for: .seconds(5))
        #expect(desk.counts == [1, 0] && hold(.end) == .done)
        harness.run(for: .seconds(2))
        #expect(desk.counts == [0, 0])
    }

    @Test func `the hold of a silent backup ends, which the backup then learns`() {
        #expect(hold(.begin) == .done)
        desk.kill(["a"])
        harness.run(for: .seconds(45))
        #expect(hold(.renew) == .done)
        harness.run(for: .seconds(45))
        #expect(desk.counts == [1, 1])
        harness.run(for: .seconds(20))
        #expect(desk.counts == [0, 1] && hold(.renew)?.refusal?.contains("Run it again") == true)
    }

    @Test(arguments: [["dlq", "q"], ["q", "dlq"]])
    func `a job that dies between two captures is restored once`(order: [String]) throws {
        #expect(hold(.begin) == .done)
        desk.kill(["before"])
        let first = harness.backUp(order[0], at: 1)
        desk.kill(["between"])
        let second = harness.backUp(order[1], at: 1)
        for name in order { sqs.call("DeleteQueue", queue: name) }
        #expect(hold(.end) == .done)
        for (name, blocks) in zip(order, [first, second]) {
            try harness.restore(blocks, as: name, at: 0, keepsSubjects: true)
        }
        harness.run(for: .seconds(3))
        #expect(
            desk.counts == [0, 2] && sqs.receive(queue: "dlq").bodies == ["before", "between"]
        )
    }

    @Test func `a restore keeps a job that was retried between two captures`() throws {
        try desk.edit("dlq", ["quota_messages": "1"])
        desk.kill(["first", "retried"])
        #expect(hold(.begin) == .done)
        let source = harness.backUp("q", at: 1)
        #expect(desk.desk.text("JOB.RETRY.q", #"{"state":"dead"}"#).number(of: "changed") == 1)
        #expect(sqs.receive(#""VisibilityTimeout":600"#).bodies == ["retried"])
        try desk.edit("dlq", ["quota_messages": "none"])
        desk.kill(["later"])
        let target = harness.backUp("dlq", at: 1)
        for name in ["q", "dlq"] { sqs.call("DeleteQueue", queue: name) }
        #expect(hold(.end) == .done)
        try harness.restore(source, as: "q", at: 0, keepsSubjects: true)
        try harness.restore(target, as: "dlq", at: 0, keepsSubjects: true)
        harness.run(for: .seconds(3))
        #expect(sqs.receive(queue: "dlq").bodies == ["first", "later", "retried"])
    }

    @Test func `a source that is restored alone sends its jobs again`() throws {
        #expect(hold(.begin) == .done)
        desk.kill(["a"])
        let blocks = harness.backUp("q", at: 0)
        #expect(hold(.end) == .done && sqs.call("PurgeQueue", queue: "dlq").outcome == "OK")
        sqs.call("DeleteQueue")
        try harness.restore(blocks, as: "q", at: 0, keepsSubjects: true)
        harness.run(for: .seconds(2))
        #expect(desk.counts == [0, 1])
    }

    @Test func `a copy under another name sends nothing to the original's queue`() throws {
        try desk.edit("dlq", ["quota_messages": "1"])
        desk.kill(["a", "b"])
        try harness.restore(harness.backUp("q", at: 0), as: "drill", at: 0)
        try desk.edit("dlq", ["quota_messages": "none"])
        harness.run(for: .seconds(2))
        #expect(desk.counts == [0, 2])
        #expect(desk.info("drill").jobs.dead == 1 && desk.info("drill").moving == 0)
    }
}
