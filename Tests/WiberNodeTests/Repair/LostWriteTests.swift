import TestDisk
import Testing
import WiberBase

@testable import WiberLog
@testable import WiberNode

/// See docs/invariants.md, "Durable mark", "Committed entries are never overwritten".
@Suite("A disk that loses synced writes")
struct LostWriteTests {
    /// Three nodes, of which only the leader and one follower have the last ten messages.
    private struct Scene {
        let lab: NodeLab
        let leader: Int
        let follower: Int
        let behind: Int
        /// The follower's files before the ten messages.
        let oldFiles: [String: [UInt8]]
        let messages: [NodeLab.Stored]

        init() throws {
            let lab = LostWriteTests.lab(nodes: 3)
            #expect(lab.run { lab.isSettled("news") })
            self.lab = lab
            leader = try #require(lab.leader("news"))
            (follower, behind) = ((leader + 1) % 3, (leader + 2) % 3)
            lab.kill(behind)
            lab.run(for: .seconds(2))
            oldFiles = LostWriteTests.files(lab, follower)
            for number in 0..<10 {
                #expect(lab.publish(node: leader, "news", "precious-\(number)") != nil)
            }
            lab.run(for: .milliseconds(100))
            messages = lab.messages("news", leader)
        }
    }

    enum Loss: CaseIterable {
        case zeros, oldContents, zerosWithoutMark

        func apply(_ lab: NodeLab, _ place: Int, old: [String: [UInt8]]) {
            let disk = lab.machines[place].disk
            for (path, bytes) in old where path.hasPrefix("wal/") {
                let now = disk.bytes(path)
                guard let first = now.indices.first(where: { now[$0] != bytes[$0] }) else {
                    continue
                }
                if self == .oldContents {
                    disk.set(path, bytes)
                } else {
                    lab.erase(path, first..<now.count, on: place)
                }
            }
            if self == .zerosWithoutMark { disk.set(DurableMark.path, []) }
        }
    }

    private static func lab(nodes: Int) -> NodeLab {
        var options = NodeLab.Options()
        options.nodes = nodes
        options.log.hasReplicas = nodes > 1
        options.log.firstWALFileSize = 1 << 20
        let lab = NodeLab(options)
        #expect(lab.run { lab.publish(node: 0, "news", "first") != nil })
        lab.run(for: .milliseconds(200))
        return lab
    }

    private static func files(_ lab: NodeLab, _ place: Int) -> [String: [UInt8]] {
        let disk = lab.machines[place].disk
        return Dictionary(uniqueKeysWithValues: disk.paths.map { ($0, disk.bytes($0)) })
    }

    @Test(arguments: Loss.allCases)
    func `a follower that lost the end of its log does not vote`(loss: Loss) throws {
        let scene = try Scene()
        let lab = scene.lab
        lab.kill(scene.leader)
        lab.cutPower(scene.follower)
        loss.apply(lab, scene.follower, old: scene.oldFiles)
        #expect(try LogCheck.run(lab.machines[scene.follower].disk).isSound == false)
        lab.start(scene.behind)
        for _ in 0..<2 {  // A restart does not end the suspicion.
            lab.kill(scene.follower)
            lab.start(scene.follower)
            lab.run(for: .seconds(3))
            #expect(lab.leader("news") == nil)
        }
        lab.start(scene.leader)
        #expect(lab.run { (0..<3).allSatisfy { lab.messages("news", $0) == scene.messages } })
    }

    @Test(arguments: Loss.allCases)
    func `a single node refuses to start, even if killed at the acknowledgement`(loss: Loss) {
        let lab = Self.lab(nodes: 1)
        let old = Self.files(lab, 0)
        #expect(lab.publish(node: 0, "news", "precious") != nil)
        lab.kill(0)
        loss.apply(lab, 0, old: old)
        let damaged = Self.files(lab, 0)
        lab.start(0)
        #expect(lab.machines[0].failure?.contains("synced") == true)
        #expect(Self.files(lab, 0) == damaged)
    }

    @Test func `the mark is synced within 100 ms while writes never pause`() throws {
        let lab = Self.lab(nodes: 1)
        var due: [(at: Instant, batch: UInt64)] = []
        var checked = 0
        for number in 0..<120 {
            #expect(lab.publish(node: 0, "news", "\(number)") != nil)
            let disk = lab.machines[0].disk
            due.append((lab.now + .milliseconds(100), try DurableMark.Stored(disk).batch ?? .max))
            guard let old = due.last(where: { $0.at <= lab.now }) else { continue }
            let synced = try DurableMark.Stored(disk.afterPowerCut(seed: UInt64(number))).batch
            #expect(synced ?? 0 >= old.batch)
            checked += 1
        }
        #expect(checked > 10)
    }

    @Test(arguments: 0..<3)
    func `one damaged copy of the mark does no harm`(page: Int) throws {
        let lab = Self.lab(nodes: 1)
        lab.kill(0)
        lab.flip(DurableMark.path, bit: (page * 4_096 + 8) * 8, on: 0)
        #expect(try LogCheck.run(lab.machines[0].disk).findings.map(\.remedy) == [.start])
        lab.start(0)
        #expect(try LogCheck.run(lab.machines[0].disk).isSound)
        #expect(lab.run { lab.publish(node: 0, "news", "second") == 2 })
    }

    @Test func `a node whose hard state is older than its log refuses to start`() {
        let lab = Self.lab(nodes: 1)
        let old = Self.files(lab, 0)
        lab.kill(0)
        lab.start(0)
        #expect(lab.run { lab.publish(node: 0, "news", "in a later term") != nil })
        lab.kill(0)
        lab.machines[0].disk.set("hard", old["hard"] ?? [])
        lab.start(0)
        lab.run(for: .milliseconds(10))
        #expect(lab.machines[0].failure?.contains("hard: the disk has lost synced writes") == true)
    }

    @Test(arguments: 0...2)
    func `after a rollback of another node, committed entries are kept`(restarts: Int) throws {
        let scene = try Scene()
        let (lab, keeper) = (scene.lab, scene.leader)
        lab.isolate(keeper)
        for _ in 0..<restarts {
            lab.kill(keeper)
            lab.start(keeper)
        }
        lab.kill(scene.follower)
        for (path, bytes) in scene.oldFiles { lab.machines[scene.follower].disk.set(path, bytes) }
        lab.start(scene.follower)
        lab.start(scene.behind)
        #expect(lab.run { lab.publish(node: scene.behind, "news", "new") == 2 })
        lab.heal()
        lab.run(for: .seconds(5))
        let core = try #require(lab.machines[keeper].core)
        #expect(core.readiness()?.contains("has lost committed entries") == true)
        #expect(core.metrics().first { $0.name == "wiber_replicas_diverged" }?.value == 1)
        let copies = Self.files(lab, keeper).filter { $0.key.hasPrefix("quarantine/") }.values
        #expect(copies.count == 1)
        for text in ["precious-0", "precious-9"] {
            #expect(copies.first?.firstRange(of: Array(text.utf8)) != nil)
        }
        #expect(core.counters.truncations == 0)
        #expect(lab.publish(node: scene.behind, "news", "the others go on") == 3)
    }
}
