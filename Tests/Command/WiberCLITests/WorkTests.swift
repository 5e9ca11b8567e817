import ArgumentParser
import Foundation
import Testing
import WiberProcess

@testable import WiberCLI

@Suite("A program that wiber work runs")
struct ProgramRunTests {
    private static func shell(_ script: String) -> ProgramRun {
        var run = ProgramRun(["sh", "-c", script])
        run.environment["PATH"] = "/usr/bin:/bin"
        return run
    }

    /// Waits until a process has ended, although its new parent may not collect it.
    private static func hasEnded(_ id: [UInt8]) -> Bool {
        let path = "/proc/\(String(decoding: id.dropLast(), as: UTF8.self))/stat"
        let end = ContinuousClock.now + .seconds(60)
        while let state = FileManager.default.contents(atPath: path), .now < end {
            if state.firstRange(of: Data(") Z ".utf8)) != nil { return true }
        }
        return .now < end
    }

    @Test func `large streams in all directions block nothing, and only their ends are kept`()
        async throws
    {
        var run = Self.shell("head -c 3000000 /dev/zero >&2; echo end >&2; cat")
        run.input = Array("start".utf8) + [UInt8](repeating: 0, count: 3_000_000)
        (run.outputBytesMax, run.errorBytesMax) = (5, 4)
        let report = try await run.run()
        #expect(report.exit == .status(0))
        #expect(report.output == Array("start".utf8) && report.outputLength == run.input.count)
        #expect(report.errors == Array("end\n".utf8))
    }

    @Test func `a program may close its input unread`() async throws {
        var run = Self.shell("exec <&-; exit 7")
        run.input = [UInt8](repeating: 0, count: 3_000_000)
        #expect(try await run.run().exit == .status(7))
    }

    @Test func `a child that outlives the program neither delays it nor survives`() async throws {
        let report = try await Self.shell("sleep 600 & echo $!").run()
        #expect(report.exit == .status(0) && !report.wasStopped)
        #expect(Self.hasEnded(report.output))
    }

    @Test func `a program that ignores SIGTERM is killed with its children`() async throws {
        let pipe = FileManager.default.temporaryDirectory.appending(path: "wiber-\(UUID())").path
        try #require(mkfifo(pipe, 0o600) == 0)
        defer { unlink(pipe) }
        var run = Self.shell("trap '' TERM; sleep 600 & echo $!; : > '\(pipe)'; wait")
        run.stopTimeout = .milliseconds(1)
        let task = Task { [run] in try await run.run() }
        // This returns once the script opens the other end.
        Thread.detachNewThread {
            close(open(pipe, O_RDONLY))
            task.cancel()
        }
        let report = try await task.value
        #expect(report.exit == .signal(SIGKILL) && report.wasStopped)
        #expect(Self.hasEnded(report.output))
    }

    @Test func `a missing program is an error, and a directory is no program`() async {
        let error = await #expect(throws: ChildProcess.Failure.self) {
            try await ProgramRun(["/no/such/program"]).run()
        }
        #expect(error?.code == ENOENT)
        #expect(ProgramRun(["sh"]).isExecutable && !ProgramRun(["/tmp"]).isExecutable)
    }
}

@Suite("The surroundings of a program of wiber work")
struct ProgramTargetTests {
    @Test func `a program inherits only the credentials that the user passes on`() {
        let kept = ["PATH": "/bin", "WIBER_SERVER": "n1:9101", "WIBER_TOKEN": "t"]
        let all = kept.merging([
            "WIBER_PASSWORD": "p", "WIBER_WEBHOOK_SECRET": "s", "NATS_URL": "nats://a:p@n1",
            "WIBER_JOB_ID": "outer",
        ]) { $1 }
        #expect(ProgramTarget.inherited(all, passed: ["WIBER_TOKEN"]) == kept)
    }

    @Test func `each line of a log names its job, also if it comes in parts`() {
        let log = ProgramLog(job: "mail j1")
        #expect(log.text(adding: Array("a\nb".utf8), isLast: false) == "[mail j1] a\n")
        #expect(log.text(adding: Array("\u{1b}".utf8), isLast: true) == "[mail j1] b\\x1b\n")
    }

    @Test func `the command takes several queues and consumers before the program`() throws {
        let command = try WorkCommand.parse(["mail", "orders/billing", "--", "wc", "-w"])
        #expect(command.sources.map(\.consumer) == [nil, "billing"])
        #expect(command.command == ["wc", "-w"])
        #expect(throws: (any Error).self) { try JobSource("orders/") }
    }
}

@Suite("Retry-After (RFC 9110 §10.2.3)")
struct RetryAfterTests {
    /// 2027-01-04T09:00:00Z.
    private static let now = Date(timeIntervalSince1970: 1_799_053_200)

    @Test(arguments: [
        ("120", 120), ("0", 1), (String(repeating: "9", count: 400), 365 * 86_400),
        ("Mon, 04 Jan 2027 09:02:00 GMT", 120), ("Monday, 04-Jan-27 09:02:00 GMT", 120),
        ("Mon Jan  4 09:02:00 2027", 120), ("Sun, 06 Nov 1994 08:49:37 GMT", 1),
    ])
    func `each form gives a delay within the bounds`(value: String, seconds: Int) {
        #expect(RetryAfter.delay(value, date: nil, now: Self.now) == .seconds(seconds))
    }

    @Test(arguments: ["", "-5", "nan", "1e9", "soon", "Mon, 04 Foo 2027 09:02:00 GMT", "a b c d e"])
    func `any other value is ignored`(value: String) {
        #expect(RetryAfter.delay(value, date: nil, now: Self.now) == nil)
    }

    @Test func `a date counts from the application's own clock`() {
        let (date, value) = ("Fri, 01 Jan 2027 00:00:00 GMT", "Fri, 01 Jan 2027 00:00:30 GMT")
        #expect(RetryAfter.delay(value, date: date, now: Self.now) == .seconds(30))
    }
}

@Suite("The health of the target of wiber work")
struct TargetHealthTests {
    private let start = ContinuousClock.now

    private func at(_ seconds: Int) -> ContinuousClock.Instant { start + .seconds(seconds) }

    @Test(arguments: [(UInt64(1), UInt64(5)), (UInt64(3), UInt64(15))])
    func `a doubtful failure uses an attempt after more releases if several jobs fail`(
        jobs: UInt64,
        limit: UInt64
    ) {
        var health = TargetHealth()
        for job in 1...jobs {
            let release = health.doubtful(job, releases: 99, at: at(0))
            #expect(release == .init(pause: .milliseconds(250), delay: .seconds(2)))
        }
        #expect(health.doubtful(1, releases: limit - 1, at: at(60))?.delay == .seconds(30))
        #expect(health.doubtful(1, releases: limit, at: at(90)) == nil)
    }

    @Test func `a throttled worker takes single jobs at growing intervals until one succeeds`() {
        var health = TargetHealth()
        #expect(health.admit(at: at(0)) == .all)
        for (now, next) in [(0, 1), (1, 2), (2, 4), (4, 8)] {
            #expect(health.throttled(for: .seconds(600), at: at(now)) == .seconds(600))
            #expect(health.admit(at: at(now)) == .wait(until: at(next)))
            #expect(health.admit(at: at(next)) == .one)
        }
        #expect(health.admit(at: at(8)) == .wait(until: at(16)))
        #expect(health.handled(1, startedAt: at(8)) == true)
        #expect(health.admit(at: at(9)) == .all)
    }

    @Test func `throttling ends by itself, and a job that is always refused lets others pass`() {
        var health = TargetHealth()
        let delays = (0...10).map { health.throttled(for: .seconds(1), at: at($0)) }
        #expect(delays.first == .seconds(1) && delays.last == .seconds(5))
        #expect(health.admit(at: at(11)) == .all)
        #expect(health.throttled(for: .seconds(1), at: at(3_600)) == .seconds(1))
    }

    @Test func `twenty harmful jobs do not keep the next job from its turn`() throws {
        var health = TargetHealth()
        var now = start
        var due: [ContinuousClock.Instant] = []
        while due.count < 20, now < at(30) {
            // The queue prefers a job that is due again to one that has not been tried.
            let job = due.firstIndex { $0 <= now } ?? due.count
            if job == due.count { due.append(now) }
            let release = health.doubtful(UInt64(job), releases: 0, at: now)
            now += try #require(release).pause
            due[job] = try now + #require(release).delay
        }
        #expect(due.count == 20)
    }

    @Test func `a job's failures count once a later job has been handled`() {
        var health = TargetHealth()
        #expect(health.doubtful(1, releases: 0, at: at(1)) != nil)
        #expect(health.handled(2, startedAt: at(2)) == true)
        #expect(health.doubtful(1, releases: 0, at: at(3)) == nil)
        #expect(health.doubtful(1, releases: 0, at: at(4)) == nil)
    }

    @Test func `a job that began before the outage proves nothing`() {
        var health = TargetHealth()
        #expect(health.doubtful(1, releases: 0, at: at(1)) != nil)
        #expect(health.handled(2, startedAt: at(0)) == false)
        #expect(health.doubtful(1, releases: 0, at: at(3)) != nil)
    }
}
