import ArgumentParser
import Glibc
import WiberModelCheck

/// The tool behind `./dev explore`, which runs the model checks with adjustable bounds.
@main
struct Explore: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "./dev explore",
        abstract: "Explore every state of a small cluster, within bounds.",
        discussion: """
            The scenarios new-cluster, takeover and disorder run the real Raft code. If an \
            invariant is violated, the command prints a shortest path to the violation and exits \
            with status 1.

            Examples:
              ./dev explore
              ./dev explore takeover --crashes 2 --states-max 5000000
            """
    )
    @Argument(help: "The scenarios to explore. (default: all)") var scenarios: [String] = []
    @Option(help: "Stop a scenario after this many states.") var statesMax: Int?
    @Option(help: "Maximum Raft term.") var terms: Int?
    @Option(help: "Maximum log length at which entries are still proposed.") var entries: Int?
    @Option(help: "Maximum number of process crashes.") var crashes: Int?

    func validate() throws {
        let known = ExplorationBounds.named.map(\.name)
        for scenario in scenarios where !known.contains(scenario) {
            let list = known.joined(separator: ", ")
            throw ValidationError("Unknown scenario '\(scenario)'. Choose from: \(list).")
        }
        let numbers = [statesMax, terms, entries, crashes]
        guard numbers.compactMap(\.self).allSatisfy({ (0...1_000_000_000).contains($0) }) else {
            throw ValidationError("Each bound must be from 0 to 1000000000.")
        }
    }

    func run() throws {
        var isBroken = false
        for (name, bounds) in ExplorationBounds.named where isWanted(name) {
            let report = timed(name) { Exploration.run(adjusted(bounds)) }
            isBroken = isBroken || report.violation != nil
        }
        if isBroken { throw ExitCode(1) }
    }

    private func isWanted(_ name: String) -> Bool {
        scenarios.isEmpty || scenarios.contains(name)
    }

    private func timed(
        _ name: String,
        _ explore: () -> ExplorationReport
    ) -> ExplorationReport {
        let start = ContinuousClock.now
        let report = explore()
        let seconds = (ContinuousClock.now - start) / .seconds(1)
        print("\(name), \((seconds * 10).rounded() / 10) s: \(report)")
        fflush(nil)
        return report
    }

    private func adjusted(_ bounds: ExplorationBounds) -> ExplorationBounds {
        var bounds = bounds
        bounds.statesMax = statesMax ?? bounds.statesMax
        bounds.termMax = terms.map(UInt64.init) ?? bounds.termMax
        bounds.entriesMax = entries ?? bounds.entriesMax
        bounds.crashesMax = crashes ?? bounds.crashesMax
        return bounds
    }
}
