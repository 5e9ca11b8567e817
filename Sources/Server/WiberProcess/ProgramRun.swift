import CWiber
import Foundation

/// One run of another program, with its input in memory and a limit on the output that is kept.
///
/// The program gets a session of its own. A terminal's Ctrl-C therefore does not reach it, a prompt
/// for a password fails instead of waiting, and its children can be found in any process group.
package struct ProgramRun: Sendable {
    /// The outcome of a run.
    package struct Report: Sendable {
        /// How the program has ended.
        package var exit = ChildProcess.Exit.status(0)
        /// Whether the program was told to stop before it ended.
        package var wasStopped = false
        /// The start of its standard output.
        package var output: [UInt8] = []
        /// The length of all its standard output, in bytes.
        package var outputLength = 0
        /// The end of its standard error.
        package var errors: [UInt8] = []
    }

    /// The program and its arguments, which no shell interprets.
    package var words: [String]
    /// All of its environment.
    package var environment: [String: String] = [:]
    /// Its standard input, which it need not read.
    package var input: [UInt8] = []
    /// The number of bytes to keep from the start of its standard output.
    package var outputBytesMax = 64 << 10
    /// The number of bytes to keep from the end of its standard error.
    package var errorBytesMax = 4 << 10
    /// The time between SIGTERM and SIGKILL.
    package var stopTimeout = Duration.seconds(5)
    /// Gets each part of its standard error, and must not block.
    package var onErrorOutput: (@Sendable ([UInt8]) -> Void)?
    /// Without a supervisor, the program's children survive a crash of this process.
    package var supervisor: ProgramSupervisor?

    /// Describes a run; `words` must not be empty.
    package init(_ words: [String]) { self.words = words }

    /// Whether the program is an executable file, either at its path or in `PATH`.
    package var isExecutable: Bool { file.map(Self.isExecutable) ?? false }

    private var file: String? {
        guard !words[0].contains("/") else { return words[0] }
        let path = getenv("PATH").map { String(cString: $0) } ?? "/bin:/usr/bin"
        let folders = path.split(separator: ":", omittingEmptySubsequences: false)
        return folders.lazy.map { "\($0.isEmpty ? "." : $0)/\(words[0])" }
            .first(where: Self.isExecutable)
    }

    private static func isExecutable(_ file: String) -> Bool {
        access(file, X_OK) == 0 && access(file + "/.", F_OK) != 0
    }

    /// Runs the program, and then kills whatever is left of its session.
    ///
    /// Cancelling the task sends the session SIGTERM, and SIGKILL after ``stopTimeout``. The call
    /// still returns only after the program has ended.
    package func run() async throws(ChildProcess.Failure) -> Report {
        let events = try EventPipe()
        return try await withTaskCancellationHandler {
            await withCheckedContinuation { continuation in
                Thread.detachNewThread {
                    let result = Result { () throws(ChildProcess.Failure) in try follow(events) }
                    continuation.resume(returning: result)
                }
            }
        } onCancel: {
            events.send(.stop)
        }.get()
    }

    /// Blocks its thread, whose signal mask it changes.
    private func follow(_ events: EventPipe) throws(ChildProcess.Failure) -> Report {
        // A program that closes its input must only fail the write.
        var signals = sigset_t()
        sigaddset(&signals, SIGPIPE)
        pthread_sigmask(SIG_BLOCK, &signals, nil)

        let pipes = try (input: PipeEnds(), output: PipeEnds(), errors: PipeEnds())
        let ends = [pipes.input.reading, pipes.output.writing, pipes.errors.writing]
        let place = try supervisor?.reservePlace() ?? .allocate(capacity: 1)
        defer { if let supervisor { supervisor.free(place) } else { place.deallocate() } }
        try start(streams: ends.map(\.number), writingIDTo: place)
        let id = place.pointee
        for end in ends { end.close() }
        Thread.detachNewThread {
            // The process stays a zombie, so that no other group can get its ID before the kill.
            var details = siginfo_t()
            while waitid(P_PID, id_t(id), &details, WEXITED | WNOWAIT) < 0, errno == EINTR {}
            events.send(.exit)
        }
        var pump = Pump(
            run: self,
            group: id,
            events: events,
            input: pipes.input.writing,
            output: pipes.output.reading,
            errors: pipes.errors.reading
        )
        var report = pump.runToEnd()
        report.exit = ChildProcess.wait(for: id)
        return report
    }

    private func start(
        streams: [Int32],
        writingIDTo place: UnsafeMutablePointer<Int32>
    ) throws(ChildProcess.Failure) {
        guard let file else { throw ChildProcess.Failure(code: ENOENT) }
        let code = ChildProcess.withVectors(words, environment) {
            wiber_start_session(file, $0, $1, streams, place)
        }
        guard code == 0 else { throw ChildProcess.Failure(code: code) }
    }
}

/// Moves the bytes of all three streams at once, so that no full pipe can block the program.
private struct Pump {
    /// How long the children of a program that has ended may go on writing.
    private static let linger = Duration.seconds(1)

    let run: ProgramRun
    let group: Int32
    let events: EventPipe
    let input: Descriptor
    let output: Descriptor
    let errors: Descriptor
    var report = ProgramRun.Report()
    var written = 0
    var hasExited = false
    var killTime: ContinuousClock.Instant?
    var buffer = [UInt8](repeating: 0, count: 64 << 10)

    /// Returns after the program has ended, and its session has been killed.
    mutating func runToEnd() -> ProgramRun.Report {
        _ = fcntl(input.number, F_SETFL, O_NONBLOCK)
        repeat {
            step()
            guard let killTime, killTime <= .now else { continue }
            // A process that has left the session can keep the pipes open.
            if hasExited { break }
            signalSession(SIGKILL)
            self.killTime = .now + Self.linger
        } while !hasExited || output.isOpen || errors.isOpen
        kill(-group, SIGKILL)
        // The search for the session's other groups looks at every process of the machine.
        if run.supervisor?.mayHaveProcesses(in: group) ?? true { signalSession(SIGKILL) }
        return report
    }

    /// Also reaches the children that have a group of their own, as `timeout` has.
    private func signalSession(_ number: Int32) { wiber_signal_sessions([group], 1, number) }

    private mutating func step() {
        if written == run.input.count { input.close() }
        var waits = [input, output, errors, events.ends.reading].map {
            pollfd(fd: $0.number, events: Int16(POLLIN), revents: 0)
        }
        waits[0].events = Int16(POLLOUT)
        let timeout = killTime.map { max(0, (($0 - .now) / .milliseconds(1)).rounded(.up)) }
        guard poll(&waits, nfds_t(waits.count), Int32(timeout ?? -1)) > 0 else { return }
        if waits[0].revents != 0 { write() }
        if waits[1].revents != 0 {
            let count = read(output)
            report.output += buffer.prefix(min(count, run.outputBytesMax - report.output.count))
            report.outputLength += count
        }
        if waits[2].revents != 0 {
            let count = read(errors)
            if count > 0 { run.onErrorOutput?(Array(buffer[..<count])) }
            report.errors += buffer[..<count].suffix(run.errorBytesMax)
            report.errors.removeFirst(max(0, report.errors.count - run.errorBytesMax))
        }
        if waits[3].revents != 0 {
            let count = read(events.ends.reading)
            for event in buffer[..<count].compactMap(EventPipe.Event.init) { handle(event) }
        }
    }

    private mutating func handle(_ event: EventPipe.Event) {
        switch event {
        case .exit:
            hasExited = true
            killTime = killTime ?? .now + Self.linger
        case .stop:
            guard !hasExited else { return }
            report.wasStopped = true
            signalSession(SIGTERM)
            killTime = .now + run.stopTimeout
        }
    }

    private mutating func write() {
        let count = run.input[written...].withUnsafeBytes {
            Glibc.write(input.number, $0.baseAddress, $0.count)
        }
        if count < 0, errno != EAGAIN, errno != EINTR { input.close() }
        written += max(0, count)
    }

    /// Fills the start of the buffer, and closes the descriptor at its end.
    private mutating func read(_ descriptor: Descriptor) -> Int {
        let count = Glibc.read(descriptor.number, &buffer, buffer.count)
        if count == 0 || count < 0 && errno != EINTR { descriptor.close() }
        return max(0, count)
    }
}

/// Wakes the pump from other threads.
private struct EventPipe {
    enum Event: UInt8 { case stop, exit }

    let ends: PipeEnds

    init() throws(ChildProcess.Failure) { ends = try PipeEnds() }

    func send(_ event: Event) {
        withExtendedLifetime(ends) {
            while write(ends.writing.number, [event.rawValue], 1) < 0, errno == EINTR {}
        }
    }
}
