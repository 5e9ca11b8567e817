import Dispatch
import Logging
import NIOCore
import NIOPosix
import ServiceLifecycle
import Testing
import WiberClient
import WiberEmbedded

@Suite("A worker's slots, shutdown and errors", .timeLimit(.minutes(3)))
struct WorkerTests {
    @Test func `a worker takes no more jobs than it has slots, and releases them`() async throws {
        try await WorkerRig.with { rig in
            var jobs: [Queue.Job] = []
            for _ in 1...5 { jobs.append(try await rig.queue.add("")) }
            let options = rig.options { $0.gracePeriod = .milliseconds(10) }
            let worker = JobWorker(rig.queue, concurrency: 3, options: options, handler: rig.hang)
            try await rig.run(worker) { for _ in 1...3 { _ = try await rig.started.next() } }
            for _ in 1...3 { #expect(try await rig.reports.next().job.interruption == .shutdown) }
            for (index, job) in jobs.enumerated() {
                let status = try await job.status()
                #expect(status.attempts ?? 0 == 0 && status.releases == (index < 3 ? 1 : 0))
            }
        }
    }

    @Test func `many jobs run once each through restarts of the worker`() async throws {
        try await WorkerRig.with(["attempts": "1"]) { rig in
            let count = 300
            try await rig.node.client.jetStream.withPublisher { publisher in
                for _ in 1...count { try await publisher.publish("mail") }
            }
            var done: Set<String> = []
            while done.count < count {
                let reports = AsyncStream<JobWorker.Report>.makeStream()
                let first = Channel<Void>()
                let options = rig.options { $0.onReport = { reports.continuation.yield($0) } }
                try await JobWorker(rig.queue, concurrency: 16, options: options) { _ in
                    first.send(())
                }.run { try? await first.next() }
                reports.continuation.finish()
                for await report in reports.stream where report.ending != .released {
                    #expect(report.ending == .done && report.job.attempt == 1)
                    #expect(done.insert(report.job.id).inserted)
                }
            }
        }
    }

    @Test func `a service group lets a running job finish, and starts no other`() async throws {
        try await WorkerRig.with { rig in
            let (gate, isClosing) = (Channel<Void>(), Channel<Void>())
            let worker = JobWorker(rig.queue, concurrency: 2, options: rig.options()) { job in
                rig.started.send(job)
                try await gracefulShutdown()
                isClosing.send(())
                try await gate.next()
            }
            let group = ServiceGroup(services: [worker], logger: Logger(label: "test"))
            async let run: Void = group.run()
            let first = try await rig.queue.add("")
            _ = try await rig.started.next()
            await group.triggerGracefulShutdown()
            try await isClosing.next()
            let second = try await rig.queue.add("")
            gate.send(())
            try await run
            #expect(try await first.status().state == .done)
            let status = try await second.status()
            #expect(status.state != .running && status.attempts ?? 0 == 0)
        }
    }

    @Test func `cancelling the task releases the running job and the one in flight`() async throws {
        try await WorkerRig.with { rig in
            let loops = MultiThreadedEventLoopGroup(numberOfThreads: 1)
            var options = WiberClient.Options()
            (options.eventLoopGroup, options.timeout) = (loops, .seconds(60))
            try await WiberClient.withConnection(rig.node.url, options: options) { client in
                let queue = try client.jetStream.queue("mail")
                let worker = JobWorker(queue, concurrency: 2, handler: rig.hang)
                let run = Task { try await worker.run() }
                let running = try await rig.queue.add("")
                _ = try await rig.started.next()

                // The worker reads nothing while its event loop is blocked. If the pull expires
                // meanwhile, the second job is never sent.
                let block = DispatchSemaphore(value: 0)
                loops.next().execute { block.wait() }
                let inFlight = try await rig.queue.add("")
                let end = ContinuousClock.now + .seconds(3)
                try await rig.until { try await inFlight.status().attempts == 1 || .now > end }
                run.cancel()
                block.signal()
                try await run.value
                for status in [try await running.status(), try await inFlight.status()] {
                    #expect(status.state != .running && status.attempts ?? 0 == 0)
                }
            }
            try await loops.shutdownGracefully()
        }
    }

    @Test func `a worker without a queue throws, also after a deletion`() async throws {
        try await WorkerRig.with { rig in
            @Sendable func code(_ name: String, concurrency: Int = 2) async -> WiberError.Code? {
                await #expect(throws: WiberError.self) {
                    let queue = try rig.node.client.jetStream.queue(name)
                    try await JobWorker(queue, concurrency: concurrency, handler: rig.hang).run()
                }?.code
            }
            #expect(await code("mail", concurrency: 0) == .invalidArgument)
            #expect(await code("missing") == .topicNotFound)
            let topic = try await rig.node.client.jetStream.createTopic("plain")
            #expect(await code("plain") == .unsupported)
            try await topic.createConsumer("workers")
            #expect(await code("plain") == .unsupported)

            async let deleted = code("mail")
            try await rig.queue.add("")
            _ = try await rig.started.next()
            try await rig.node.client.jetStream.topic("mail").delete()
            #expect([.topicNotFound, .consumerNotFound].contains(await deleted))
        }
    }

    @Test(arguments: ["$JS.API.CONSUMER.INFO.>", "$JS.API.CONSUMER.MSG.NEXT.>", "$JS.ACK.>"])
    func `a worker without a permission throws`(subject: String) async throws {
        var settings = EmbeddedNode.Options()
        settings.configuration = """
            auth_timeout: 60s
            authorization:
              users:
                - { user: alice, password: a, permissions: { publish: { deny: ["\(subject)"] } } }
            """
        settings.clientCredentials = .user("alice", password: "a")
        try await withWiberNode(settings) { node throws in
            let queue = try await node.createQueue("mail")
            try await queue.add("")
            let error = await #expect(throws: WiberError.self) {
                try await JobWorker(queue) { _ in }.run()
            }
            #expect(error?.code == .permissionDenied)
        }
    }
}
