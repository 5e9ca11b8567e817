import Glibc
import WiberBase
import WiberProcess

/// A child process that tests one mutant, and its output so far.
struct Child {
    /// The result of testing a mutant.
    struct Outcome {
        /// The check that detected the mutant, or `nil` if none did.
        var caughtBy: String?
        /// The last seed that the process started, or 0.
        var seed: UInt64
        /// The message of that check.
        var text: String?
        /// Whether the process has run all of its seeds, or stopped at a violation.
        var isComplete: Bool
    }

    /// `nil` for the control run, which has no mutant.
    let mutant: Mutant?
    let testbed: MutantTrial.Testbed
    let process: ChildProcess
    private let start = ContinuousClock.now
    private var output: [UInt8] = []

    /// Starts the process, or returns `nil` if that fails.
    init?(_ mutant: Mutant?, _ testbed: MutantTrial.Testbed, seeds: ClosedRange<UInt64>) {
        let name = mutant?.rawValue ?? MutantTrial.control
        let process = try? ChildProcess(
            [MutantTrial.flag, name, testbed.name, "\(seeds.lowerBound)", "\(seeds.upperBound)"],
            streams: [STDOUT_FILENO, STDERR_FILENO],
            environment: ChildProcess.withoutBacktraces
        )
        guard let process else { return nil }
        self.mutant = mutant
        self.testbed = testbed
        self.process = process
    }

    /// The time since the process started.
    var seconds: Double { (ContinuousClock.now - start) / .seconds(1) }

    /// Kills the process after its time limit.
    func end() { kill(process.id, SIGKILL) }

    /// Reads the available output, and returns `false` at its end.
    mutating func read() -> Bool {
        guard let part = process.read() else { return false }
        output += part
        return true
    }

    /// Waits for the process to exit, and parses its output.
    func outcome() -> Outcome {
        let exit = process.wait()
        let lines = String(decoding: output, as: UTF8.self).split(separator: "\n")
        let seed = lines.last { $0.hasPrefix(MutantTrial.seedPrefix) }
        var outcome = Outcome(
            seed: seed.flatMap { UInt64($0.dropFirst(MutantTrial.seedPrefix.count)) } ?? 0,
            isComplete: exit == .status(0)
        )
        if let caught = lines.last(where: { $0.hasPrefix(MutantTrial.caughtPrefix) }) {
            let text = caught.dropFirst(MutantTrial.caughtPrefix.count)
            outcome.caughtBy = text.split(separator: ":").first.map(String.init)
            outcome.text = String(text)
        } else if let trap = lines.last(where: { $0.contains("Fatal error:") }) {
            let file = trap.split(separator: ":").first?.split(separator: "/").last ?? ""
            outcome.caughtBy = "an invariant of `\(file.split(separator: ".").first ?? "")`"
            outcome.text = String(trap)
        } else if case .signal(let number) = exit, number != SIGKILL {
            outcome.caughtBy = "a trap"
        }
        return outcome
    }
}
