import Testing
import WiberModelCheck

@Suite("Exploration of Raft")
struct ExplorationTests {
    private static let statesMax = isExhaustive ? 2_000_000 : 6_000

    @Test(
        arguments: [ExplorationBounds.newCluster, .takeover, .disorder],
        [Self.statesMax]
    )
    func `the invariants hold in every state within the bounds`(
        bounds: ExplorationBounds,
        statesMax: Int
    ) {
        var bounds = bounds
        bounds.statesMax = statesMax
        let report = Exploration.run(bounds)
        #expect(report.violation == nil, "\(report)")
        #expect(report.isComplete || report.states == statesMax, "\(report)")
        #expect(report.isComplete || !isExhaustive, "\(report)")
    }

    @Test func `the same bounds give the same report`() {
        var bounds = ExplorationBounds.takeover
        bounds.statesMax = 1_000
        #expect(Exploration.run(bounds) == Exploration.run(bounds))
    }

    @Test(arguments: Misbehaviour.allCases)
    func `the exploration detects each driver bug`(misbehaviour: Misbehaviour) {
        let report = Exploration.run(misbehaviour.bounds, misbehaviour: misbehaviour)
        #expect(report.violation != nil, "\(report)")
    }

    @Test func `a violation is reported with a shortest path to it`() throws {
        let misbehaviour = Misbehaviour.hardStateDurableTooEarly
        let report = Exploration.run(misbehaviour.bounds, misbehaviour: misbehaviour)
        let violation = try #require(report.violation)
        #expect(violation.invariant == "1 votes for 1 and 2 in term 1")
        let actions = violation.trace.filter { $0.first?.isNumber ?? false }
        #expect(actions.count == 5)
        #expect(actions.first == "1. 1 times out, asks 2 for a pre-vote")
    }
}

extension Misbehaviour {
    /// The bounds that detect this bug soonest.
    fileprivate var bounds: ExplorationBounds {
        switch self {
        case .logDurableTooEarly, .lastEntryForgotten, .upToDateCheckSkipped, .commitTooHigh:
            return .takeover
        case .previousNotChecked:
            var bounds = ExplorationBounds.takeover
            bounds.envelopesMax = 2
            return bounds
        case .hardStateDurableTooEarly, .hardStateForgotten, .voteForgotten:
            var bounds = ExplorationBounds.newCluster
            bounds.crashesMax = 1
            bounds.envelopesMax = 3
            return bounds
        }
    }
}
