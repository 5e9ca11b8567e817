import Testing
import WiberClient
import WiberEmbedded

private struct Mail: Codable, Equatable { let to: String }

private func sendMail(_ job: RunningJob) async throws -> String {
    "Sent to \(try job.payload.decode(Mail.self).to)"
}

@Suite("The endings of a worker's handler", .timeLimit(.minutes(3)))
struct HandlerTests {
    private struct Refusal: Error, CustomStringConvertible { let description: String }

    @Test func `one line tests a handler`() async throws {
        let status = try await testJob(.json(Mail(to: "ada@example.com")), handler: sendMail)
        #expect(try status.result?.decode() == "Sent to ada@example.com")

        let invalid = try await testJob("{}", handler: sendMail)
        #expect(invalid.state == .retrying && invalid.lastError?.contains("decode Mail") == true)
        #expect(try await testJob("") { _ in throw JobError.giveUp("no") }.state == .dead)
        #expect(try await testJob("") { _ in throw JobError.later(.zero) }.releases == 1)
        #expect(try await testJob("[1]") { RawResult($0.payload) }.result == "[1]")
        let plain = try await testJob("") { _ in }
        #expect(plain.state == .done && plain.result == nil)
        let unencodable = try await testJob("") { _ in Double.nan }
        #expect(unencodable.state == .done && unencodable.isResultDropped)
    }

    @Test func `a handler gets the job's fields, and the caller its result`() async throws {
        try await WorkerRig.with(["key": "subject:2", "attempts": "7"]) { rig in
            let worker = JobWorker(rig.queue, options: rig.options()) { job in
                try job.payload.decode(Mail.self)
            }
            try await rig.run(worker) {
                let mail = Mail(to: "ada")
                let result = try await rig.queue
                    .addAndWait(.json(mail), key: "acme", options: .init(id: "welcome"))
                #expect(try result.decode() == mail)
                let report = try await rig.reports.next()
                #expect(report.ending == .done && report.outcome == .applied)
                let job = report.job
                #expect([job.queue, job.key, job.id] == ["mail", "acme", "welcome"])
                #expect(job.subject == "mail.acme" && job.attempt == 1 && job.attemptsMax == 7)
            }
        }
    }

    @Test func `an error fails the attempt, and waiting for later does not`() async throws {
        try await WorkerRig.with { rig in
            let long = "first\n" + String(repeating: "ü", count: 1 << 20) + "\n\"last\"\u{1}"
            let errors = Channel<any Error>()
            let worker = JobWorker(rig.queue, options: rig.options()) { _ in
                throw try await errors.next()
            }
            try await rig.run(worker) {
                let job = try await rig.queue.add("")
                func ending(after error: any Error) async throws -> JobWorker.Ending {
                    errors.send(error)
                    return try await rig.reports.next().ending
                }
                #expect(try await ending(after: JobError.fail("x", retryAfter: .zero)) == .failed)
                #expect(try await ending(after: Refusal(description: long)) == .failed)
                let error = try #require(try await job.status().lastError)
                #expect(error.hasPrefix("first\nü") && error.hasSuffix("ü\n\"last\"\u{1}"))

                try await job.retry()
                #expect(try await ending(after: JobError.later(.seconds(3_600))) == .released)
                let status = try await job.status()
                #expect(status.attempts == 2 && status.releases == 1 && status.next != nil)
                #expect(status.lastError?.hasPrefix("The job waits for") == true)
                let unfinished = await #expect(throws: WiberError.self) {
                    try await job.result(within: .zero)
                }
                #expect(unfinished?.code == .timeout)

                try await job.retry()
                #expect(try await ending(after: JobError.giveUp("no such user")) == .dead)
                let death = await #expect(throws: WiberError.self) { try await job.result() }
                #expect(death?.code == .jobFailed && death?.message.hasSuffix("user") == true)
            }
        }
    }

    @Test func `any bytes make a result, and the job is done`() async throws {
        try await WorkerRig.with { rig in
            func letters(_ count: Int) -> String { String(repeating: "a", count: count) }
            let limit = JobWorker.resultBytesMax
            let deep = String(repeating: "[", count: 300) + String(repeating: "]", count: 300)
            let cases: [(output: Payload, result: Payload?)] = [
                ("", "null"), (#"{"n":1e999}"#, #"{"n":1e999}"#), ("1,\"x\":2", #""1,\"x\":2""#),
                (Payload([0xff, 0, 10]), Payload([0xff, 0, 10])), ("\0\n", #""\u0000\n""#),
                ("[01]", "\"[01]\""),
                (Payload(deep), "\"\(deep)\""),
                (Payload(letters(limit - 2)), "\"\(letters(limit - 2))\""),
                (Payload(letters(limit)), Payload(letters(limit))),
                (Payload(letters(limit + 1)), nil),
            ]
            try await rig.run(
                JobWorker(rig.queue, options: rig.options()) { RawResult($0.payload) }
            ) {
                for (output, result) in cases {
                    let job = try await rig.queue.add(output)
                    let status = try await job.status(waitingUpTo: .seconds(60))
                    let isExact = (try? await job.result()) == result
                    #expect(isExact && status.state == .done)
                    #expect(status.isResultDropped == (result == nil))
                    let report = try await rig.reports.next()
                    #expect(report.isResultDropped == (result == nil))
                    #expect(report.job.attempt == 1 && report.job.key == nil)
                }
            }
        }
    }

    @Test func `the lease is renewed with the progress, and a cancel interrupts`() async throws {
        try await WorkerRig.with { rig in
            try await rig.run(JobWorker(rig.queue, options: rig.options(), handler: rig.hang)) {
                let job = try await rig.queue.add("")
                let running = try await rig.started.next()
                let leaseEnd = try #require(try await job.status().next)
                try await rig.until {
                    try await job.status().next ?? leaseEnd > leaseEnd + .seconds(1)
                }
                #expect(throws: WiberError.self) { try running.report(progress: Array(0..<999)) }
                try running.report(progress: ["sent": 3])
                try await rig.until { try await job.status().progress == #"{"sent":3}"# }

                #expect(running.interruption == nil)
                try await job.cancel()
                #expect(try await rig.reports.next().ending == .canceled)
                #expect(running.interruption == .canceled)
                #expect(try await job.status(waitingUpTo: .seconds(60)).state == .canceled)

                try await rig.queue.add("", options: .init(id: "erased"))
                try await rig.queue.job(rig.started.next().id).erase()
                let report = try await rig.reports.next()
                #expect(report.ending == .leaseLost && report.job.interruption == .leaseLost)
            }
        }
    }

    @Test func `the time limit fails the attempt, even if the handler ignores it`() async throws {
        try await WorkerRig.with { rig in
            let options = rig.options {
                ($0.timeLimit, $0.cancellationTimeout) = (.milliseconds(50), .milliseconds(50))
            }
            let gate = Channel<Void>()
            let worker = JobWorker(rig.queue, options: options) { job -> Void in
                guard job.payload == "stuck" else { return try await rig.hang(job) }
                try await Task { try await gate.next() }.value
            }
            try await rig.run(worker) {
                let (stuck, slow) = (try await rig.queue.add("stuck"), try await rig.queue.add(""))
                #expect(try await rig.reports.next().job.interruption == .timeLimit)
                #expect(try await slow.status().state == .waiting)
                gate.send(())
                #expect(try await rig.reports.next().ending == .failed)
                for status in [try await stuck.status(), try await slow.status()] {
                    #expect(status.state == .retrying && status.attempts == 1)
                    #expect(status.lastError == "The job has exceeded its time limit of 50ms.")
                }
            }
        }
    }
}
