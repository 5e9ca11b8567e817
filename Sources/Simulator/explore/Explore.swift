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
            The scenarios new-cluster, takeover and disorder run the real Raft code. The \
            scenarios votes, failed-votes, entries, repairs, caches, failed-syncs and interval \
            run a model of the storage rules. If an invariant is violated, the command prints \
            a shortest path to the violation and exits with status 1.

            Examples:
              ./dev explore
              ./dev explore takeover --crashes 2 --states-max 5000000
              ./dev explore repairs --breaking holeMarkedUntilSynced
            """
    )
    @Argument(help: "The scenarios to explore. (default: all)") var scenarios: [String] = []
    @Option(help: "Break this storage rule on purpose, to see what it prevents.")
    var breaking: String?
    @Option(help: "Stop a scenario after this many states.") var statesMax: Int?
    @Option(help: "Maximum Raft term.") var terms: Int?
    @Option(help: "Maximum log length at which entries are still proposed.") var entries: Int?
    @Option(help: "Maximum number of process crashes.") var crashes: Int?
    @Option(help: "Maximum number of power cuts (storage only).") var powerCuts: Int?
    @Option(help: "Maximum number of corruptions (storage only).") var rots: Int?
    @Option(help: "Maximum number of failed fsyncs (storage only).") var failedSyncs: Int?

    func validate() throws {
        let known = ExplorationBounds.named.map(\.name) + StorageBounds.named.map(\.name)
        for scenario in scenarios where !known.contains(scenario) {
            let list = known.joined(separator: ", ")
            throw ValidationError("Unknown scenario '\(scenario)'. Choose from: \(list).")
        }
        if let breaking, StorageRule(rawValue: breaking) == nil {
            let list = StorageRule.allCases.map(\.rawValue).joined(separator: ", ")
            throw ValidationError("Unknown rule '\(breaking)'. Choose from: \(list).")
        }
        let numbers = [statesMax, terms, entries, crashes, powerCuts, rots, failedSyncs]
        guard numbers.compactMap(\.self).allSatisfy({ (0...1_000_000_000).contains($0) }) else {
            throw ValidationError("Each bound must be from 0 to 1000000000.")
        }
    }

    func run() throws {
        var isBroken = false
        let rule = breaking.flatMap(StorageRule.init)
        for (name, bounds) in ExplorationBounds.named where isWanted(name) && rule == nil {
            let report = timed(name) { Exploration.run(adjusted(bounds)) }
            isBroken = isBroken || report.violation != nil
        }
        for (name, bounds) in StorageBounds.named where isWanted(name) {
            let report = timed(name) { StorageModel.run(adjusted(bounds), breaking: rule) }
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

    private func adjusted(_ bounds: StorageBounds) -> StorageBounds {
        var bounds = bounds
        bounds.statesMax = statesMax ?? bounds.statesMax
        bounds.termMax = min(terms ?? bounds.termMax, 1_000)
        bounds.entriesMax = min(entries ?? bounds.entriesMax, 1_000)
        bounds.crashesMax = crashes ?? bounds.crashesMax
        bounds.powerCutsMax = powerCuts ?? bounds.powerCutsMax
        bounds.rotsMax = rots ?? bounds.rotsMax
        bounds.failedSyncsMax = failedSyncs ?? bounds.failedSyncsMax
        return bounds
    }
}
