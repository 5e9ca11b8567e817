import TestDisk
import Testing
import WiberBase
import WiberIndexFiles
import WiberLog
import WiberTopic

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("The life cycle of index files")
struct IndexLifeCycleTests {
    private static let budget = 32 << 10
    private static let indexed = #""allow_direct":true"#
    /// Prefix compression leaves the end of this subject intact.
    private static let secret = "s.zz-a-secret-name"

    /// A cluster whose stream `S` has the message n on `s.n` up to 600, and the secret as the first.
    private func harness(
        _ settings: String = indexed,
        nodes: Int = 1,
        _ change: (inout NodeHarness.Options) -> Void = { _ in }
    ) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.memory.subjects = Self.budget
        change(&options)
        let harness = NodeHarness(options)
        for node in 0..<nodes { #expect(harness.becomesReady(node)) }
        _ = harness.configure("CREATE", #""num_replicas":\#(nodes),\#(settings)"#)
        #expect(harness.run { harness.isSettled("S") })
        harness.store(subjects: [Self.secret])
        store(2...600, harness)
        return harness
    }

    private func store(_ numbers: ClosedRange<Int>, _ harness: NodeHarness) {
        for start in stride(from: numbers.lowerBound, through: numbers.upperBound, by: 30) {
            let batch = start...min(start + 29, numbers.upperBound)
            harness.store(subjects: batch.map { "s.\($0)" }, size: 200)
        }
        harness.run(for: .seconds(2))
    }

    private func files(_ harness: NodeHarness, _ node: Int = 0) -> [String] {
        let paths = harness.machines[node].disk.paths
        return paths.filter { $0.hasPrefix(IndexFile.directory + "/") }.sorted()
    }

    private func hasSecret(_ harness: NodeHarness) -> Bool {
        let text = Array(Self.secret.utf8.suffix(13))
        return files(harness).contains { harness.machines[0].disk.bytes($0).contains(text) }
    }

    private func gauge(_ name: String, _ harness: NodeHarness, _ node: Int = 0) -> UInt64 {
        harness.machines[node].core?.metric("wiber_" + name) ?? .max
    }

    private func expectAnswers(_ harness: NodeHarness, _ numbers: ClosedRange<UInt64> = 2...600) {
        for number in stride(from: numbers.lowerBound, through: numbers.upperBound, by: 46) {
            #expect(harness.revision(of: "s.\(number)") == number)
        }
        #expect(harness.revision(of: "s.none") == nil)
    }

    @Test func `every replica writes and merges files, and stays within its budget`() throws {
        let harness = harness(nodes: 3)
        for node in 0..<3 {
            let core = try #require(harness.machines[node].core)
            #expect((1...12).contains(files(harness, node).count))
            #expect(Int(harness.counter("index_files_written", node)) > files(harness, node).count)
            #expect(core.groups.subjectBudget.used <= Self.budget)
            #expect(core.groups.subjectBudget.filterBytes > 0)
        }
        expectAnswers(harness)
    }

    @Test func `a closed segment gets a file although the memory is ample`() {
        let harness = harness { $0.memory.subjects = 64 << 20 }
        #expect(!files(harness).isEmpty)
    }

    @Test(arguments: [false, true])
    func `a start adopts the files`(losesPower: Bool) {
        let harness = harness()
        if losesPower { harness.cutPower(0) }
        harness.restartNode()
        expectAnswers(harness)
        #expect(harness.counter("index_files_written", 0) <= 3)
    }

    @Test func `the first request builds the files from the log, within the budget`() throws {
        let harness = harness(#""max_msgs":-1"#) { $0.memory.subjects = 8 << 10 }
        expectAnswers(harness)
        harness.run(for: .seconds(1))
        #expect(!files(harness).isEmpty)
        let core = try #require(harness.machines[0].core)
        #expect(core.groups.subjectBudget.used <= 8 << 10)
    }

    @Test(arguments: [false, true])
    func `reads wait until lost or damaged files are rebuilt`(isRestarted: Bool) throws {
        let harness = harness()
        for (number, path) in files(harness).enumerated() {
            let disk = harness.machines[0].disk
            if number % 2 == 0 {
                try disk.remove(path)
            } else {
                harness.flip(path, bit: 4 * disk.bytes(path).count, on: 0)
            }
        }
        if isRestarted { harness.restartNode() }
        expectAnswers(harness)
    }

    @Test func `the scrub finds damage that no read has met`() throws {
        let harness = harness {
            $0.limits.scrubDelay = .seconds(1)
            $0.limits.scrubInterval = .seconds(2)
        }
        let path = try #require(files(harness).first)
        harness.flip(path, bit: 4 * harness.machines[0].disk.bytes(path).count, on: 0)
        #expect(harness.run { harness.counter("index_damaged_files", 0) == 1 })
        #expect(harness.run { gauge("index_gaps", harness) == 0 })
        expectAnswers(harness)
    }

    @Test(arguments: [false, true])
    func `an erasure is pending until no file has the subject`(losesPower: Bool) {
        let harness = harness(Self.indexed + #","duplicate_window":100000000"#)
        #expect(hasSecret(harness))
        harness.holdsIndexJob = { !$1.isLookup }
        #expect(harness.streams("MSG.DELETE.S", #"{"seq":1}"#).contains(#""success":true"#))
        harness.run(for: .seconds(5))
        if losesPower {
            harness.cutPower(0)
            harness.restartNode()
            harness.run(for: .seconds(5))
        }
        #expect(gauge("erasures_pending", harness) > 0)
        harness.holdsIndexJob = { _, _ in false }
        #expect(
            harness.run(within: .seconds(120)) { harness.machines[0].core?.inspector.erasures == 0 }
        )
        #expect(!hasSecret(harness))
        expectAnswers(harness)
    }

    @Test func `files shrink and leave with their messages`() {
        let harness = harness()
        let before = gauge("index_file_bytes", harness)
        _ = harness.streams("PURGE.S", #"{"seq":500}"#)
        harness.run(for: .seconds(2))
        #expect(gauge("index_file_bytes", harness) < before)
        #expect(!hasSecret(harness))
        expectAnswers(harness, 500...600)
        _ = harness.streams("PURGE.S")
        #expect(harness.run { files(harness).isEmpty })
    }

    @Test func `files are deleted with their topic, also on a node that was down`() {
        let harness = harness(nodes: 3)
        harness.kill(2)
        harness.run(for: .seconds(5))
        #expect(harness.administer(at: 0, .deleteTopic(name: "S")) == .done)
        harness.start(2)
        #expect(harness.run { (0..<3).allSatisfy { files(harness, $0).isEmpty } })
        harness.run(for: .seconds(1))
        for node in 0..<3 { #expect(gauge("index_file_bytes", harness, node) == 0) }
    }

    @Test func `a snapshot discards the files, and the replica writes new ones`() throws {
        let harness = harness(
            Self.indexed + #","max_msgs":200,"duplicate_window":100000000"#,
            nodes: 3
        )
        let old = Set(files(harness, 2))
        harness.kill(2)
        harness.run(for: .seconds(5))
        store(601...1_500, harness)
        harness.run(for: .seconds(15))
        harness.start(2)
        let groups = try #require(harness.machines[2].core).groups
        #expect(harness.run { harness.isSettled("S") })
        #expect(harness.run { groups.contains { $0.topic.storedBefore > Sequence(1_400) } })
        #expect(harness.run { old.isDisjoint(with: files(harness, 2)) })
    }

    @Test func `a follower whose files lag stays within its budget, and catches up`() throws {
        let harness = harness(nodes: 3)
        let follower = (try #require(harness.leader("S")) + 1) % 3
        let groups = try #require(harness.machines[follower].core).groups
        harness.holdsIndexJob = { node, _ in node == follower }
        store(601...1_200, harness)
        #expect(groups.subjectBudget.used <= 2 * Self.budget)
        harness.holdsIndexJob = { _, _ in false }
        #expect(harness.run { groups.allSatisfy { !$0.topic.lacksMessages } })
    }

    @Test func `subjects that cannot be evicted are not searched in every turn`() throws {
        let harness = harness()
        let core = try #require(harness.machines[0].core)
        harness.holdsIndexJob = { _, _ in true }
        core.groups.subjectBudget.limit = 64 << 20
        store(601...1_200, harness)
        core.groups.subjectBudget.limit = Self.budget
        harness.run(for: .seconds(1))
        var least = Int.max
        for _ in 0..<5 {
            harness.handle(0, .diskSpace(free: 1 << 40, of: 1 << 40))
            harness.run(for: .milliseconds(1))
            least = min(least, core.shard.work.lastTurn?.total ?? 0)
        }
        #expect(core.groups.subjectBudget.needsEviction)
        #expect(least < IndexTuning(budget: Self.budget, diskQuota: nil).turnSteps * WorkMeter.step)
    }

    @Test func `a purge by subject works when no file can be written`() throws {
        let harness = harness()
        harness.kill(0)
        for path in files(harness) { try harness.machines[0].disk.remove(path) }
        harness.start(0)
        harness.handle(0, .diskSpace(free: 0, of: 1 << 30))
        harness.run(for: .seconds(3))
        #expect(harness.streams("PURGE.S", #"{"filter":"s.7"}"#).number(of: "purged") == 1)
        #expect(files(harness).isEmpty)
    }
}
