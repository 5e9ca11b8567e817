import Glibc
import WiberBase
import WiberProcess

/// Tests all mutants, with several child processes in parallel.
struct MutantRunner {
    /// A child process that has not been started yet.
    private struct Task: Equatable {
        /// `nil` for a control run, which has no mutant.
        var mutant: Mutant?
        var testbed: MutantTrial.Testbed
        /// The seed to try first.
        var first: UInt64
        /// The seeds from 1 to this one follow.
        var last: UInt64 = 0
    }

    private let options: Options
    private var seeds: RecordedSeeds
    private var waiting: [Task]
    private var running: [Child] = []
    /// The seeds that have detected a mutant, each of which must pass without it.
    private var controls: [Task] = []
    private var detectedCount = 0
    private var movedCount = 0
    private(set) var hasFailed = false

    init(_ options: Options, seeds: RecordedSeeds) {
        self.options = options
        self.seeds = seeds
        waiting = options.mutants.reversed().map { mutant in
            Task(
                mutant: mutant,
                testbed: mutant.testbed,
                first: seeds[mutant] ?? 1,
                last: options.seeds * mutant.testbed.seedFactor
            )
        }
    }

    /// Tests all mutants, and then does the control runs.
    mutating func run() {
        Mutants.say(
            "| mutant | breaks | where | caught by | seed | seconds |\n|---|---|---|---|---|---|\n"
        )
        runWaiting()
        waiting = controls
        runWaiting()
        Mutants.say("\nDetected \(detectedCount) of \(options.mutants.count) mutants.\n")
        guard movedCount > 0 else { return }
        Mutants.say(
            "Recorded a new seed for \(movedCount) of them. Commit \(RecordedSeeds.path).\n"
        )
    }

    private mutating func runWaiting() {
        while !waiting.isEmpty || !running.isEmpty {
            while running.count < options.jobs, let task = waiting.popLast() {
                guard
                    let child = Child(task.mutant, task.testbed, first: task.first, last: task.last)
                else {
                    Mutants.say("Cannot start a child process.\n", to: 2)
                    exit(2)
                }
                running.append(child)
            }
            listen()
        }
    }

    /// Waits up to a second for output, kills children that are over their time limit, and reports
    /// those that have exited.
    private mutating func listen() {
        var polls = running.map {
            pollfd(fd: $0.process.descriptor, events: Int16(POLLIN), revents: 0)
        }
        guard poll(&polls, nfds_t(polls.count), 1_000) >= 0 || errno == EINTR else { exit(2) }
        for index in running.indices.reversed() {
            let isLate = running[index].seconds > Double(options.minutes * 60)
            if isLate, running[index].mutant != nil { running[index].end() }
            guard polls[index].revents != 0, !running[index].read() else { continue }
            finished(running.remove(at: index))
        }
    }

    private mutating func finished(_ child: Child) {
        let outcome = child.outcome()
        let name = child.mutant?.rawValue ?? MutantTrial.control
        let isCaught = outcome.caughtBy != nil
        if child.mutant == nil, !isCaught, outcome.isComplete { return }
        if child.mutant == nil || !isCaught { hasFailed = true }
        if let mutant = child.mutant, isCaught { detected(mutant, by: outcome.seed) }
        let seconds = (child.seconds * 10).rounded() / 10
        Mutants.say(
            "| `\(name)` | \(child.mutant?.breaks ?? "nothing") | \(child.testbed.name) |"
                + " \(outcome.caughtBy ?? "nothing") | \(outcome.seed) | \(seconds) |\n"
        )
        if let text = outcome.text { Mutants.say("\(name): \(text)\n", to: 2) }
    }

    private mutating func detected(_ mutant: Mutant, by seed: UInt64) {
        detectedCount += 1
        let control = Task(mutant: nil, testbed: mutant.testbed, first: seed)
        if !controls.contains(control) { controls.append(control) }
        guard seeds[mutant] != seed else { return }
        movedCount += 1
        do {
            try seeds.record(seed, for: mutant)
        } catch {
            Mutants.say("Cannot write \(RecordedSeeds.path): \(error)\n", to: 2)
            hasFailed = true
        }
    }
}
