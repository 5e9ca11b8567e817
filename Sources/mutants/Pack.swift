import Glibc
import WiberBase

/// Tests all mutants, with several child processes in parallel.
struct Pack {
    /// A child process that has not been started yet.
    private struct Task {
        /// `nil` for the control run, which has no mutant.
        var mutant: Mutant?
        var place: Hunt.Place
        var seeds: UInt64
    }

    private let options: Options
    private var waiting: [Task]
    private var running: [Child] = []
    /// The highest number of seeds that a mutant needed in each testbed.
    ///
    /// The control run must pass as many.
    private var seedsNeeded: [Hunt.Place: UInt64] = [:]
    private(set) var hasFailed = false

    init(_ options: Options) {
        self.options = options
        waiting = options.mutants.reversed().map { mutant in
            let seeds = options.seeds * mutant.place.seedFactor
            return Task(mutant: mutant, place: mutant.place, seeds: seeds)
        }
    }

    /// Tests all mutants, and then does the control run.
    mutating func run() {
        Mutants.say(
            "| mutant | breaks | where | caught by | seeds | seconds |\n|---|---|---|---|---|---|\n"
        )
        hunt()
        waiting = Hunt.Place.all.compactMap { place in
            seedsNeeded[place].map { Task(mutant: nil, place: place, seeds: $0) }
        }
        hunt()
    }

    private mutating func hunt() {
        while !waiting.isEmpty || !running.isEmpty {
            while running.count < options.jobs, let task = waiting.popLast() {
                guard let child = Child(task.mutant, task.place, seeds: task.seeds) else {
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
        var polls = running.map { pollfd(fd: $0.descriptor, events: Int16(POLLIN), revents: 0) }
        guard poll(&polls, nfds_t(polls.count), 1_000) >= 0 || errno == EINTR else { exit(2) }
        for place in running.indices.reversed() {
            let isLate = running[place].seconds > Double(options.minutes * 60)
            if isLate, running[place].mutant != nil { running[place].end() }
            guard polls[place].revents != 0, !running[place].read() else { continue }
            finished(running.remove(at: place))
        }
    }

    private mutating func finished(_ child: Child) {
        let outcome = child.outcome()
        let name = child.mutant?.rawValue ?? Hunt.control
        let isCaught = outcome.caughtBy != nil
        if isCaught != (child.mutant != nil) { hasFailed = true }
        if isCaught {
            seedsNeeded[child.place] = max(seedsNeeded[child.place] ?? 0, outcome.seeds)
        }
        let seconds = (child.seconds * 10).rounded() / 10
        Mutants.say(
            "| `\(name)` | \(child.mutant?.breaks ?? "nothing") | \(child.place.name) |"
                + " \(outcome.caughtBy ?? "nothing") | \(outcome.seeds) | \(seconds) |\n"
        )
        if let text = outcome.text { Mutants.say("\(name): \(text)\n", to: 2) }
    }
}
