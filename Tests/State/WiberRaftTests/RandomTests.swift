import Testing

@testable import WiberModelCheck

@Suite("Random faults from a seed")
struct RandomTests {
    @Test(arguments: [3, 5])
    func `Raft stays safe and a healed cluster makes progress`(count: Int) {
        check(count: count, changesMembers: false)
    }

    @Test(arguments: [4, 6])
    func `Raft stays safe and makes progress during membership changes`(count: Int) {
        check(count: count, changesMembers: true)
    }

    @Test(arguments: [300, 600, 1_200, 7_000] as [UInt64])
    func `a cluster with slow disks elects a leader`(milliseconds: UInt64) {
        for seed: UInt64 in 1...20 {
            let harness = RaftHarness(count: 3, seed: seed)
            let time = milliseconds * 1_000_000
            harness.conditions.diskTime = time * 9 / 10...time
            harness.run(milliseconds: 60_000)
            #expect(
                harness.checks.violations.isEmpty && harness.checks.elections > 0,
                "seed \(seed)"
            )
        }
    }

    private func check(count: Int, changesMembers: Bool) {
        var (elections, committed, reads, changes) = (0, 0, 0, 0)
        for seed in 1...Settings.seeds {
            let run = RandomWalk(
                count: count,
                changesMembers: changesMembers,
                seed: seed &* 7 &+ UInt64(count)
            )
            run.go()
            guard run.harness.checks.violations.isEmpty else {
                Issue.record("seed \(run.seed): \(run.harness.checks.violations)")
                return
            }
            elections += run.harness.checks.elections
            committed += run.harness.checks.committedCount
            reads += run.harness.checks.readsDone
            changes += run.changes
        }
        // A run in which nothing happens proves nothing.
        let seeds = Int(Settings.seeds)
        #expect(elections > seeds && committed > seeds * 10 && reads > seeds / 2)
        #expect(!changesMembers || changes > seeds)
        if environment("WIBER_SHOW") != nil { print(elections, committed, reads, changes) }
    }
}

/// The length of the random tests.
enum Settings {
    /// The number of seeds per test, which `WIBER_SEEDS` overrides.
    static let seeds = UInt64(environment("WIBER_SEEDS") ?? "") ?? 300
}
