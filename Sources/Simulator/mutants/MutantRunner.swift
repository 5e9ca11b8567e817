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
        var seeds: ClosedRange<UInt64>
    }

    /// The time for one mutant's turn in the search, so that a rare one cannot use up all the time.
    private static let turnSeconds = 20.0
    /// The time after which a recorded seed counts as hanging.
    private static let replaySeconds = 300.0

    private let options: Options
    private var seeds: RecordedSeeds
    private var waiting: [Task]
    private var running: [Child] = []
    /// The seeds that have detected a mutant, each of which must pass without it.
    private var controls: [Task] = []
    private var missed: [Mutant]
    /// When the search must end; `nil` outside the search.
    private var searchEnd: ContinuousClock.Instant?
    private var movedCount = 0
    private(set) var hasFailed = false

    init(_ options: Options, seeds: RecordedSeeds) {
        self.options = options
        self.seeds = seeds
        missed = options.mutants
        waiting = options.mutants.compactMap { mutant in
            seeds[mutant].map { Task(mutant: mutant, testbed: mutant.testbed, seeds: $0...$0) }
        }
    }

    /// Replays the recorded seeds, searches for the mutants that they miss, and does the control runs.
    mutating func run() {
        Mutants.say(
            "| mutant | breaks | where | caught by | seed | seconds |\n|---|---|---|---|---|---|\n"
        )
        runWaiting()
        search()
        waiting = controls
        runWaiting()
        let count = options.mutants.count
        Mutants.say("\nDetected \(count - missed.count) of \(count) mutants.\n")
        if !missed.isEmpty {
            hasFailed = true
            let names = missed.map(\.rawValue).joined(separator: " ")
            Mutants.say(
                "To search longer for the rest, run:\n    ./dev mutants --minutes 60 \(names)\n"
            )
        }
        guard movedCount > 0 else { return }
        Mutants.say(
            "Recorded a new seed for \(movedCount) of them. Commit \(RecordedSeeds.path).\n"
        )
    }

    private mutating func search() {
        guard !missed.isEmpty, options.minutes > 0 else { return }
        Mutants.say(
            "Searching for \(missed.count) mutants, for up to \(options.minutes) minutes in all.\n",
            to: 2
        )
        searchEnd = .now + .seconds(options.minutes * 60)
        for mutant in missed { enqueue(mutant, from: 1) }
        runWaiting()
        searchEnd = nil
    }

    private mutating func enqueue(_ mutant: Mutant, from first: UInt64) {
        let last = options.seeds * mutant.testbed.seedFactor
        guard first <= last else { return }
        waiting.append(Task(mutant: mutant, testbed: mutant.testbed, seeds: first...last))
    }

    private mutating func runWaiting() {
        while !waiting.isEmpty || !running.isEmpty {
            if let searchEnd, searchEnd < .now { waiting = [] }
            while running.count < options.jobs, !waiting.isEmpty {
                let task = waiting.removeFirst()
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
            let limit = searchEnd == nil ? Self.replaySeconds : Self.turnSeconds
            if running[index].seconds > limit { running[index].end() }
            guard polls[index].revents != 0, !running[index].read() else { continue }
            finished(running.remove(at: index))
        }
    }

    private mutating func finished(_ child: Child) {
        let outcome = child.outcome()
        let name = child.mutant?.rawValue ?? MutantTrial.control
        let isCaught = outcome.caughtBy != nil
        if let mutant = child.mutant {
            guard isCaught else {
                if searchEnd != nil { enqueue(mutant, from: outcome.seed + 1) }
                return
            }
            detected(mutant, by: outcome.seed)
        } else {
            guard isCaught || !outcome.isComplete else { return }
            hasFailed = true
        }
        let seconds = (child.seconds * 10).rounded() / 10
        Mutants.say(
            "| `\(name)` | \(child.mutant?.breaks ?? "nothing") | \(child.testbed.name) |"
                + " \(outcome.caughtBy ?? "nothing") | \(outcome.seed) | \(seconds) |\n"
        )
        if let text = outcome.text { Mutants.say("\(name): \(text)\n", to: 2) }
    }

    private mutating func detected(_ mutant: Mutant, by seed: UInt64) {
        missed.removeAll { $0 == mutant }
        let control = Task(mutant: nil, testbed: mutant.testbed, seeds: seed...seed)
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
