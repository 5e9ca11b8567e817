import Testing
import WiberClient

@Suite("A worker whose nodes fail")
struct WorkerFailoverTests {
    @Test func `the death of its own node strands no job, and repeats none`() async throws {
        try await withServers(.wiber, nodes: 3) { servers in
            let admin = try await servers.connect()
            let queue = try await JobTests.makeQueue(admin.jetStream, replicas: 3)
            let leader = try await servers.leader(of: admin.jetStream.topic("mail"))
            let own = try #require(servers.others(than: leader).first { $0 !== servers.nodes[0] })
            let client = try await servers.connect(to: own)
            let (starts, gate) = (AsyncStream<String>.makeStream(), AsyncStream<Void>.makeStream())
            let options = JobWorker.Options(lease: .seconds(3_600))
            let worker = JobWorker(
                try client.jetStream.queue("mail"),
                concurrency: 3,
                options: options
            ) {
                job in
                starts.continuation.yield(job.payload.text)
                if job.payload == "long" { for await _ in gate.stream {} }
            }
            let run = Task { try await worker.run() }
            defer { run.cancel() }
            var started = starts.stream.makeAsyncIterator()
            let long = try await queue.add("long", key: "acme")
            #expect(await started.next() == "long")

            // The leader sends this job to a node that never passes it on.
            own.pause()
            let lost = try await queue.add("lost", key: "initech")
            let expiry = ContinuousClock.now + .seconds(3)
            try await eventually("The delivery") {
                try await lost.status().attempts == 1 || .now > expiry
            }
            own.kill()
            #expect(await started.next() == "lost")

            try await own.restart()
            leader.kill()
            gate.continuation.finish()
            let later = try await queue.add("later", key: "acme")
            #expect(await started.next() == "later")
            for job in [long, lost, later] {
                let status = try await job.status(waitingUpTo: .seconds(60))
                #expect(status.state == .done && status.attempts == 1)
            }
        }
    }

    @Test func `a handler is cancelled when its lease cannot be renewed`() async throws {
        try await withServers(.wiber) { servers in
            let client = try await servers.connect(options: .quiet { $0.timeout = .seconds(1) })
            let queue = try await JobTests.makeQueue(client.jetStream)
            try await queue.add("", key: "acme")
            let reasons = AsyncStream<RunningJob.Interruption?>.makeStream()
            let never = AsyncStream<Void>.makeStream()
            var options = JobWorker.Options(gracePeriod: .zero, lease: .milliseconds(500))
            options.cancellationTimeout = .zero
            let worker = JobWorker(queue, options: options) { job in
                servers.nodes[0].kill()
                // Nothing arrives here, so only the cancellation ends this loop.
                for await _ in never.stream {}
                reasons.continuation.yield(job.interruption)
            }
            // The shutdown cannot reach the server, and says so.
            await expectError(.timeout) {
                try await worker.run {
                    #expect(await reasons.stream.first { _ in true } == .leaseLost)
                }
            }
        }
    }
}
