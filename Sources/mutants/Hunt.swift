import WiberBase
import WiberModelCheck
import WiberSim

/// The work of a child process, which enables one mutant and runs seeds until a check fails.
enum Hunt {
    /// The kind of simulation that a mutant is tested in.
    enum Place: Hashable {
        /// A simulated cluster of complete nodes, with the faults of a scenario.
        case nodes(Scenario)
        /// Only the Raft state machines, in the Raft harness.
        case cores

        static let all = Scenario.allCases.map(Place.nodes) + [.cores]

        /// The name in the child's arguments and in the report.
        var name: String {
            switch self {
            case .nodes(let scenario): scenario.rawValue
            case .cores: "Raft cores only"
            }
        }

        init?(_ name: String) {
            guard let place = Place.all.first(where: { $0.name == name }) else { return nil }
            self = place
        }

        /// Multiplies the number of seeds, because a run of the Raft harness is much cheaper.
        var seedFactor: UInt64 {
            switch self {
            case .nodes: 1
            case .cores: 20
            }
        }

        /// Runs a seed.
        ///
        /// - Returns: The violation as `check: text`, or `nil` if the run passes.
        func run(_ seed: UInt64) -> String? {
            switch self {
            case .nodes(let scenario):
                let report = Simulation.run(seed: seed, SimulationOptions(scenario))
                return report.violation.map { "\($0.check): \($0.text)" }
            case .cores:
                // Use three to six nodes. Every second seed also changes the membership.
                let count = 3 + Int(seed / 2 % 4)
                let run = RandomRun(count: count, changesMembers: seed % 2 == 0, seed: seed)
                run.go()
                return run.violations.first.map { "properties of Raft: \($0)" }
            }
        }
    }

    static let flag = "--hunt"
    /// The mutant name that selects the control run.
    static let control = "none"

    /// The prefixes of the output lines that announce a seed and report a violation.
    static let seedPrefix = "seed "
    static let caughtPrefix = "caught "

    /// Runs the child.
    ///
    /// `arguments` are the mutant's name, the testbed's name and the number of seeds.
    static func run(_ arguments: [String]) {
        guard arguments.count == 3, let place = Place(arguments[1]),
            let seeds = UInt64(arguments[2])
        else { return }
        #if Mutants
        Mutant.active = Mutant(rawValue: arguments[0])
        #endif
        for seed in 0..<seeds {
            Mutants.say("\(seedPrefix)\(seed + 1)\n")
            guard let problem = place.run(seed + 1) else { continue }
            return Mutants.say("\(caughtPrefix)\(problem)\n")
        }
    }
}

extension Mutant {
    /// The simulation that detects this mutant soonest.
    ///
    /// The Raft harness produces many membership changes and rare message orders. A scenario
    /// produces many faults of the kind that the mutant needs.
    var place: Hunt.Place {
        switch self {
        case .oldTermCommitted, .staleCompletionTrusted, .appendTruncates, .changesOverlap:
            .cores
        case .hardStateOnce, .hardStateSyncedOnce, .cacheTrusted, .failedSyncRetried,
            .diskErrorIgnored, .tailCopiedInPart, .segmentsNotSynced, .nameNotSynced,
            .renameNotSynced, .segmentsNotCut:
            .nodes(.power)
        case .rotCutAsTorn, .payloadNotVerified, .segmentRotCut, .damagedIsNew, .holesCut,
            .durableMarkIgnored,
            .gapIgnored, .holeFilledAsIs, .woundForgotten, .barrierSkipped, .sealMissing,
            .matchKeptAcrossRestart:
            .nodes(.damage)
        case .staleForwardTaken, .tailNotFollowed, .timeNotAfterLast, .leaderNotSticky,
            .commitBeyondVerified, .readWithoutQuorum, .readBeforeNoOp, .upToDateSkipped:
            .nodes(.leaders)
        case .requestsNumberedAnew, .forwardSentTwice:
            .nodes(.restarts)
        case .removalsForgotten, .removalsNotUndone, .removedCounts, .rewriteNotSynced,
            .rewriteErasesLive, .eraseForgottenAtStart, .deadlinesForgotten,
            .floorIgnored, .quotaIgnored:
            .nodes(.removals)
        case .idsTrimmed, .snapshotNotSynced, .snapshotTakenAnyway, .appliedPastSnapshot:
            .nodes(.absences)
        case .memberReused, .oldDecisionCarriedOut, .configurationAtCommit, .anyVoteCounts,
            .configurationKept, .learnerCounts, .placementIgnored, .snapshotOfUncommitted:
            .nodes(.moves)
        case .conditionOnCommitted: .nodes(.operations)
        case .delayAssumedSymmetric, .expiryByWallClock, .hlcNotMerged, .lamportNotMerged,
            .lateNotFlagged, .windowIgnored:
            .nodes(.clocks)
        case .claimIgnored: .nodes(.visits)
        case .nodeNumberReused, .nodeNumberListed, .nodeForgottenEarly, .doneInTransfer:
            .nodes(.nodes)
        case .levelRaisedEarly: .nodes(.upgrades)
        case .unformedVotes, .termsShared, .otherStoreAccepted: .nodes(.wipes)
        default: .nodes(.swarm)
        }
    }
}
