import Testing
import WiberClient

@Suite("Workflows, and many jobs in one request")
struct WorkflowTests {
    private static func withQueue(
        _ body: @escaping @Sendable (Queue) async throws -> Void
    ) async throws {
        try await withClient(.wiber) { try await body(JobTests.makeQueue($0.jetStream)) }
    }

    private static func drafts(_ ids: [String]) -> [JobDraft] {
        ids.map { JobDraft(Payload($0), key: "acme", kind: "send", options: .init(id: $0)) }
    }

    @Test func `a request adds all jobs or none, and counts duplicates and replacements`()
        async throws
    {
        try await withClient(.wiber) { client in
            let queue = try await JobTests.makeQueue(client.jetStream)
            let first = try await queue.add(contentsOf: Self.drafts(["a", "b", "c"]))
            #expect(first.added == 3 && first.duplicates == 0 && first.ids == ["a", "b", "c"])

            let options = PublishOptions(replaceID: "user-7")
            for isReplacement in [false, true] {
                let receipt = try await client.jetStream.publish(
                    "mail.acme",
                    "old",
                    options: options
                )
                #expect(receipt.isReplacement == isReplacement && receipt.jobID == "user-7")
            }
            let newest = JobDraft("new", key: "acme", options: options)
            let second = try await queue.add(contentsOf: Self.drafts(["c", "d"]) + [newest])
            #expect(second.added == 1 && second.duplicates == 1 && second.replaced == 1)
            #expect(second.ids == ["c", "d", "user-7"])
            #expect(try await queue.job("user-7", key: "acme").message()?.payload == "new")

            var stray = Self.drafts(["e", "f", "g"])
            (stray[1].kind, stray[1].subject) = (nil, "elsewhere")
            await expectError(.topicNotFound) { try await queue.add(contentsOf: stray) }
            let tooMany = Self.drafts((0...1_000).map { "e\($0)" })
            await expectError(.tooLarge) { try await queue.add(contentsOf: tooMany) }
            for id in ["e", "g", "e0"] {
                #expect(try await queue.job(id, key: "acme").status().state == .unknown)
            }
            #expect(try await queue.add(contentsOf: []).ids.isEmpty)
        }
    }

    @Test func `a job fans out, and a later step reads all pages of the results`() async throws {
        try await Self.withQueue { queue in
            let sum = try queue.workflow("sum", key: "acme")
            let steps: [Workflow.Step] = [
                .run(JobDraft(kind: "split")), .run(all: []), .run(JobDraft(kind: "add")),
            ]
            #expect(try await sum.start(steps).ids == ["sum-1-1", "sum-3-1"])
            #expect(try await sum.start(steps).duplicates == 2)
            let last = try await queue.job("sum-3-1", key: "acme").status()
            #expect(last.state == .blocked && last.workflow == "sum" && last.step == 3)
            await expectError(.timeout) { try await sum.waitUntilDone(within: .zero) }

            let worker = JobWorker(queue, concurrency: 32) { try await Self.addNumbers($0) }
            let run = Task { try await worker.run() }
            defer { run.cancel() }
            let status = try await sum.waitUntilDone()
            #expect(status.steps.map(\.jobs.done) == [1, 300, 1] && status.jobs.total == 302)
            #expect(try await sum.results(ofStep: 3, as: Int.self).all().map(\.value) == [45_150])
            await expectError(.coding) { try await sum.results(as: String.self).all() }
            await expectError(.conflict) { try await sum.add([JobDraft()], toStep: 1) }
            #expect(try await queue.workflows(in: .done).all().map(\.name) == ["sum"])
        }
    }

    private static func addNumbers(_ job: RunningJob) async throws -> Int {
        switch job.kind {
        case "split":
            #expect(job.workflow?.name == "sum" && job.step == 1)
            await expectError(.invalidArgument) { try await job.addToWorkflow([JobDraft()]) }
            try await job.addToWorkflow(drafts((1...300).map(String.init)), step: 2)
            return 0
        case "add":
            return try await job.results(ofStep: 2, as: Int.self).all().compactMap(\.value).reduce(
                0,
                +
            )
        case _: return try job.payload.decode()
        }
    }

    @Test func `a stuck workflow is retried, skipped and canceled`() async throws {
        try await Self.withQueue { queue in
            let (order, workers) = (try queue.workflow("o", key: "acme"), try await queue.workers())
            try await order.start([
                .run(JobDraft("charge")), .run(JobDraft("ship")), .always(JobDraft("notice")),
            ])
            try await workers.take().term(reason: "no card", confirmed: true)
            let notice = try await workers.take()
            #expect(notice.headers["Wiber-Lower-Steps"] == "stuck")
            try await notice.ack(confirmed: true)
            let error = await expectError(.jobFailed) { try await order.waitUntilDone() }
            #expect(error?.message.contains("no card") == true)
            let stuck = try await queue.workflows(in: .stuck, key: "acme").all()
            #expect(stuck.flatMap(\.failed).map(\.id) == ["o-1-1"])

            #expect(try await order.retry().changed == 1)
            try await workers.take().term(confirmed: true)
            try await eventually("The skip") { try await order.skip().changed == 1 }
            try await eventually("The next step") { try await order.status().jobs.waiting == 1 }
            let skipped = try await order.results(ofStep: 1).all()
            #expect(skipped.map(\.job.isSkipped) == [true] && skipped.map(\.value) == [nil])

            #expect(try await order.cancel().changed == 1)
            #expect(try await order.status(waitingUpTo: .seconds(30)).state == .canceled)
            await expectError(.conflict) { try await order.add([JobDraft()], toStep: 9) }
        }
    }

    @Test func `results keep their bytes, and an erased one is not left out silently`() async throws
    {
        try await Self.withQueue { queue in
            let (flow, workers) = (try queue.workflow("w", key: "acme"), try await queue.workers())
            try await flow.start([.run(JobDraft()), .run(JobDraft())])
            #expect(try await queue.job("w-2-1", key: "acme").skip().isSkipped)
            try await workers.take().ack(result: ["jobs": ["],\"}"]])
            try await flow.waitUntilDone()
            let values = try await flow.results(ofStep: 1).all().map(\.value?.text)
            #expect(values == [#"{"jobs":["],\"}"]}"#])

            try await queue.job("w-1-1", key: "acme").erase()
            await expectError(.messageNotFound) { try await flow.results().all() }
            #expect(try await flow.results(allowsGaps: true).all().map(\.value) == [nil, nil])
        }
    }

    @Test func `jobs that would join another workflow are refused`() async throws {
        try await Self.withQueue { queue in
            let flow = try queue.workflow("w", key: "acme")
            let strays: [JobDraft] = [
                JobDraft(key: "initech"), JobDraft(subject: "mail.initech"),
                JobDraft(options: .init(workflow: "other")), JobDraft(options: .init(step: 2)),
            ]
            for job in strays {
                await expectError(.invalidArgument) { try await flow.start([.run(job)]) }
            }
            await expectError(.refused) {
                try await queue.workflow("w").start([.run(JobDraft(kind: "charge"))])
            }
            await expectError(.invalidArgument) { try queue.workflow("") }
            await expectError(.messageNotFound) { try await flow.waitUntilDone() }
            await expectError(.messageNotFound) { try await flow.results().all() }
            #expect(try await queue.workflows().all().isEmpty)
        }
    }

    @Test func `a request outlasts the death of the leader, and adds each job once`() async throws {
        try await withServers(.wiber, nodes: 3) { servers in
            let client = try await servers.connect()
            let queue = try await JobTests.makeQueue(client.jetStream, replicas: 3)
            let leader = try await servers.leader(of: client.jetStream.topic("mail"))
            let flow = try queue.workflow("w", key: "acme")
            try await flow.add([JobDraft()], toStep: 1)
            leader.pause()
            async let receipt = flow.add(Array(repeating: JobDraft(), count: 50), toStep: 2)
            leader.kill()
            #expect(try await Set(receipt.ids).count == 50)
            #expect(try await flow.status().jobs.blocked == 50)
        }
    }
}
