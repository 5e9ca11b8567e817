import Glibc
import WiberBase

/// A child process that tests one mutant, and its output so far.
struct Child {
    /// The result of testing a mutant.
    struct Outcome {
        /// The check that detected the mutant, or `nil` if none did.
        var caughtBy: String?
        var seeds: UInt64
        /// The message of that check.
        var text: String?
    }

    /// `nil` for the control run, which has no mutant.
    let mutant: Mutant?
    let testbed: MutantRun.Testbed
    /// The read end of the pipe for the child's standard output and standard error.
    let descriptor: Int32
    private let process: pid_t
    private let start = ContinuousClock.now
    private var output: [UInt8] = []

    /// Starts the process, or returns `nil` if that fails.
    init?(_ mutant: Mutant?, _ testbed: MutantRun.Testbed, seeds: UInt64) {
        var ends: [Int32] = [0, 0]
        guard pipe(&ends) == 0 else { return nil }
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        posix_spawn_file_actions_adddup2(&actions, ends[1], 1)
        posix_spawn_file_actions_adddup2(&actions, ends[1], 2)
        for end in ends { posix_spawn_file_actions_addclose(&actions, end) }
        let name = mutant?.rawValue ?? MutantRun.control
        let words = ["mutants", MutantRun.flag, name, testbed.name, "\(seeds)"]
        var arguments: [UnsafeMutablePointer<CChar>?] = words.map { strdup($0) } + [nil]
        // A trap is an expected result, so skip the slow backtrace.
        var environment: [UnsafeMutablePointer<CChar>?] = [
            strdup("SWIFT_BACKTRACE=enable=no"), nil,
        ]
        var process: pid_t = 0
        let code = posix_spawn(&process, "/proc/self/exe", &actions, nil, &arguments, &environment)
        posix_spawn_file_actions_destroy(&actions)
        for word in arguments + environment { free(word) }
        close(ends[1])
        guard code == 0 else { return nil }
        self.mutant = mutant
        self.testbed = testbed
        self.process = process
        descriptor = ends[0]
    }

    /// The time since the process started.
    var seconds: Double { (ContinuousClock.now - start) / .seconds(1) }

    /// Kills the process after its time limit.
    func end() { kill(process, SIGKILL) }

    /// Reads the available output, and returns `false` at its end.
    mutating func read() -> Bool {
        var buffer = [UInt8](repeating: 0, count: 4_096)
        let count = Glibc.read(descriptor, &buffer, buffer.count)
        guard count > 0 else { return false }
        output += buffer[..<count]
        return true
    }

    /// Waits for the process to exit, and parses its output.
    func outcome() -> Outcome {
        close(descriptor)
        var status: Int32 = 0
        waitpid(process, &status, 0)
        let lines = String(decoding: output, as: UTF8.self).split(separator: "\n")
        let seed = lines.last { $0.hasPrefix(MutantRun.seedPrefix) }
        var outcome = Outcome(
            seeds: seed.flatMap { UInt64($0.dropFirst(MutantRun.seedPrefix.count)) } ?? 0
        )
        if let caught = lines.last(where: { $0.hasPrefix(MutantRun.caughtPrefix) }) {
            let text = caught.dropFirst(MutantRun.caughtPrefix.count)
            outcome.caughtBy = text.split(separator: ":").first.map(String.init)
            outcome.text = String(text)
        } else if let trap = lines.last(where: { $0.contains("Fatal error:") }) {
            let file = trap.split(separator: ":").first?.split(separator: "/").last ?? ""
            outcome.caughtBy = "an invariant of `\(file.split(separator: ".").first ?? "")`"
            outcome.text = String(trap)
        } else if status & 0x7f != 0, status & 0x7f != SIGKILL {
            outcome.caughtBy = "a trap"
        }
        return outcome
    }
}
