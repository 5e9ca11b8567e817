import Testing
import WiberModelCheck

@Suite("Model of the storage rules")
struct StorageModelTests {
    private static let statesMax = isExhaustive ? 2_000_000 : 8_000

    @Test(arguments: StorageBounds.named.map(\.name))
    func `the invariants hold in every state within the bounds`(scenario: String) throws {
        var bounds = try #require(StorageBounds.named.first { $0.name == scenario }?.bounds)
        bounds.statesMax = Self.statesMax
        let report = StorageModel.run(bounds)
        #expect(report.violation == nil, "\(report)")
        #expect(report.isComplete || !isExhaustive, "\(report)")
    }

    @Test func `the same bounds give the same report`() {
        var bounds = StorageBounds.entries
        bounds.statesMax = 1_000
        #expect(StorageModel.run(bounds) == StorageModel.run(bounds))
    }

    @Test(arguments: StorageRule.allCases)
    func `breaking a rule violates an invariant`(rule: StorageRule) {
        guard var bounds = rule.bounds else { return }
        bounds.statesMax = Self.statesMax
        let report = StorageModel.run(bounds, breaking: rule)
        let isCutShort = !isExhaustive && report.states == Self.statesMax
        #expect(report.violation != nil || isCutShort, "\(rule): \(report)")
    }

    @Test func `clearing a hole marker before the repair is synced loses an entry`() throws {
        let report = StorageModel.run(.repairs, breaking: .holeMarkedUntilSynced)
        let violation = try #require(report.violation)
        #expect(violation.invariant.hasSuffix("which was acknowledged"))
        let actions = violation.trace.filter { $0.first?.isNumber ?? false }
        #expect(actions.contains { $0.hasSuffix("1 repairs its holes from 2") }, "\(violation)")
    }
}

extension StorageRule {
    /// The scenario that detects the broken rule soonest, or `nil` if none does within its bounds.
    fileprivate var bounds: StorageBounds? {
        switch self {
        case .tailInOneBatch, .oldFileKept, .pageCacheDistrusted, .holeMarkCopied,
            .holeMarkedUntilSynced, .repairWritesTail:
            .repairs
        case .generationChecked: .failedSyncs
        case .syncedBeforeAcknowledged, .durableEndRecorded, .rotNotCut, .holeVotesByTrueLast,
            .holeDoesNotLead:
            .entries
        case .failedSyncIsFatal, .bothSlotsBeforeAnswer, .slotsRewritten, .equalSlotsRewritten:
            .failedVotes
        case .readSlotSynced, .readSlotWrittenLast, .refusedWithoutSlot: .votes
        case .suspectDoesNotVote, .suspectDoesNotCampaign, .suspectUntilCaughtUp,
            .barrierSetAtRestart:
            .entries
        case .suspectMarkDurable: .repairs
        case .newerSlotWins, .holeEndsMatch, .suspectDoesNotCount: nil
        }
    }
}
