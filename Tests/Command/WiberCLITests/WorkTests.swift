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

@Suite("Outages of the target of wiber work")
struct OutageDetectorTests {
    private let start = ContinuousClock.now

    private func at(_ seconds: Int) -> ContinuousClock.Instant { start + .seconds(seconds) }

    @Test func `an outage of any length costs no attempt, and slows the worker down`() {
        var outages = OutageDetector()
        _ = outages.handled(0, startedAt: at(0))
        let releases = (1...600).map { outages.doubtful(UInt64($0 % 3), at: at($0 * 60)) }
        #expect(releases.allSatisfy { $0 != nil })
        #expect(releases[0] == .init(pause: .milliseconds(250), delay: .seconds(2)))
        #expect(releases[599] == .init(pause: .milliseconds(250), delay: .seconds(3_600)))
    }

    @Test func `twenty harmful jobs do not keep the next job from its turn`() throws {
        var outages = OutageDetector()
        var now = start
        var due: [ContinuousClock.Instant] = []
        while due.count < 20, now < at(30) {
            // The queue prefers a job that is due again to one that has not been tried.
            let job = due.firstIndex { $0 <= now } ?? due.count
            if job == due.count { due.append(now) }
            let release = outages.doubtful(UInt64(job), at: now)
            now += try #require(release).pause
            due[job] = try now + #require(release).delay
        }
        #expect(due.count == 20)
    }

    @Test func `a job's failures count once a later job has been handled`() {
        var outages = OutageDetector()
        #expect(outages.doubtful(1, at: at(1)) != nil)
        #expect(outages.handled(2, startedAt: at(2)) == true)
        #expect(outages.doubtful(1, at: at(3)) == nil)
        #expect(outages.doubtful(1, at: at(4)) == nil)
    }

    @Test func `a job that began before the outage proves nothing`() {
        var outages = OutageDetector()
        #expect(outages.doubtful(1, at: at(1)) != nil)
        #expect(outages.handled(2, startedAt: at(0)) == false)
        #expect(outages.doubtful(1, at: at(3)) != nil)
    }
}
