import Glibc
import WiberBase
import WiberProcess

/// Tests all mutants, with several child processes in parallel.
struct MutantRunner {
    /// A child process that has not been started yet.
    private struct Task {
        /// `nil` for the control run, which has no mutant.
        var mutant: Mutant?
        var testbed: MutantTrial.Testbed
        var seeds: UInt64
    }

    private let options: Options
    private var waiting: [Task]
    private var running: [Child] = []
    /// The highest number of seeds that a mutant needed in each testbed.
    ///
    /// The control run must pass as many.
    private var seedsNeeded: [MutantTrial.Testbed: UInt64] = [:]
    private(set) var hasFailed = false

    init(_ options: Options) {
        self.options = options
        waiting = options.mutants.reversed().map { mutant in
            let seeds = options.seeds * mutant.testbed.seedFactor
            return Task(mutant: mutant, testbed: mutant.testbed, seeds: seeds)
        }
    }

    /// Tests all mutants, and then does the control run.
    mutating func run() {
        Mutants.say(
            "| mutant | breaks | where | caught by | seeds | seconds |\n|---|---|---|---|---|---|\n"
        )
        runWaiting()
        waiting = MutantTrial.Testbed.all.compactMap { testbed in
            seedsNeeded[testbed].map { Task(mutant: nil, testbed: testbed, seeds: $0) }
        }
        runWaiting()
    }

    private mutating func runWaiting() {
        while !waiting.isEmpty || !running.isEmpty {
            while running.count < options.jobs, let task = waiting.popLast() {
                guard let child = Child(task.mutant, task.testbed, seeds: task.seeds) else {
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
        if isCaught != (child.mutant != nil) { hasFailed = true }
        if isCaught {
            seedsNeeded[child.testbed] = max(seedsNeeded[child.testbed] ?? 0, outcome.seeds)
        }
        let seconds = (child.seconds * 10).rounded() / 10
        Mutants.say(
            "| `\(name)` | \(child.mutant?.breaks ?? "nothing") | \(child.testbed.name) |"
                + " \(outcome.caughtBy ?? "nothing") | \(outcome.seeds) | \(seconds) |\n"
        )
        if let text = outcome.text { Mutants.say("\(name): \(text)\n", to: 2) }
    }
}
