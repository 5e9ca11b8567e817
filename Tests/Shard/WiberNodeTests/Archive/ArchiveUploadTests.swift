import Testing
import WiberBackup
import WiberBase
import WiberLog
import WiberReplica
import WiberSim
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

@Suite("Uploads to the archive")
struct ArchiveUploadTests {
    @Test(arguments: [false, true])
    func `segments stay while uploads fail, and publishing continues`(hangs: Bool) {
        let topic = TieredTopic()
        let harness = topic.harness
        harness.archive.isFailing = !hangs
        harness.holdsArchiveJob = { _, _ in hangs }
        topic.publish(400)
        harness.run(for: .seconds(4))
        #expect(topic.localStart(0) == Sequence(1) && topic.ranges.isEmpty)
        #expect(topic.metric("backlog_bytes") > 400 * 150 && topic.metric("lag_seconds") >= 3)
        #expect(hangs || topic.metric("topics_failing") == 1 && topic.metric("failures_total") < 30)
        topic.expectAll()

        (harness.archive.isFailing, harness.holdsArchiveJob) = (false, { _, _ in false })
        #expect(harness.eventually { topic.localStart(0) > Sequence(100) && topic.isTidy })
        #expect(topic.metric("backlog_bytes") == 0 && topic.metric("topics_failing") == 0)
        topic.expectAll()
    }

    @Test func `without an archive, all messages stay and a metric reports it`() {
        let topic = TieredTopic { $0.archive = nil }
        topic.publish(300)
        topic.harness.run(for: .seconds(3))
        #expect(topic.localStart(0) == Sequence(1) && topic.metric("topics_failing") == 1)
    }

    @Test(arguments: [1, 3])
    func `a disk that an outage has filled takes messages again afterwards`(nodes: Int) {
        let topic = TieredTopic(nodes: nodes) {
            ($0.diskQuota, $0.topics[0].localRetention.maxBytes) = (256 << 10, 1 << 30)
        }
        topic.harness.archive.isFailing = true
        #expect(topic.tryToPublish(5_000)?.hasPrefix("ERR") == true)
        topic.harness.archive.isFailing = false
        #expect(
            topic.harness.eventually {
                topic.harness.machines.allSatisfy { $0.core?.fullDisk == nil }
            }
        )
        topic.publish(10)
        topic.expectAll()
    }

    @Test func `segments go by age on an idle topic`() {
        let topic = TieredTopic { $0.topics[0].localRetention = .init(maxAge: 6_000_000_000) }
        topic.publish(400)
        topic.harness.run(for: .seconds(3))
        #expect(topic.isTidy && topic.localStart(0) == Sequence(1))
        #expect(topic.harness.eventually { topic.localStart(0) > Sequence(100) })
    }

    @Test func `restarted and new replicas have only the local part, and know the deletions`() {
        let topic = TieredTopic(nodes: 4) { $0.topics[0].replicas = 2 }
        let harness = topic.harness
        topic.fill()
        topic.command(.remove(topic: "S", Sequence(5)))
        topic.command(.purgeSubject(topic: "S", subject: "s.1", before: Sequence(90), keep: 0))
        topic.fill()
        let ranges = topic.ranges
        let others = (0..<4).filter { !topic.replicas.contains($0) }
        topic.command(.moveTopic(name: "S", nodes: others.map { "n\($0 + 1)" }))
        #expect(harness.eventually { topic.replicas == others && harness.isSettled("S") })
        for restarts in [false, true] {
            if restarts { topic.restart() }
            #expect(others.allSatisfy { topic.localStart($0) > Sequence(500) })
            #expect(others.allSatisfy { topic.group($0).map { Array($0.topic.archive) } == ranges })
            topic.expectAll { $0 == 5 || $0 < 90 && $0 % 3 == 1 }
        }
    }

    @Test func `a restart finds the entries that are only in the write-ahead log`() {
        let topic = TieredTopic { options in
            options.archive?.objectBytes = 1 << 10
            options.log.segmentSize = 1 << 20
            (options.log.walFileSize, options.log.firstWALFileSize) = (256 << 10, 256 << 10)
        }
        for _ in 0..<8 {
            topic.publish(30)
            #expect(topic.harness.eventually { topic.isTidy })
        }
        let ranges = topic.ranges
        topic.harness.archive.isFailing = true
        topic.harness.kill(0)
        topic.harness.start(0)
        #expect(topic.harness.run { topic.harness.isSettled("S") })
        #expect(topic.ranges == ranges)
    }

    @Test(arguments: [false, true])
    func `the late jobs of a former leader do no harm`(crashes: Bool) {
        let topic = TieredTopic(nodes: 3)
        let harness = topic.harness
        topic.fill()
        // A crashed leader's upload lands late. A deposed one lists the folder late, for deletions.
        var (old, isHeld) = (topic.leader, false)
        if !crashes { old = (old + 1) % 3 }
        harness.holdsArchiveJob = { node, job in
            switch job {
            case .upload where crashes, .collect where !crashes: isHeld = isHeld || node == old
            default: break
            }
            return node == old && isHeld
        }
        if crashes {
            topic.publish(10)
        } else {
            topic.command(.transfer(topic: "S", node: "n\(old + 1)"))
        }
        #expect(harness.eventually { isHeld })
        if crashes {
            harness.kill(old)
        } else {
            topic.command(.transfer(topic: "S", node: "n\((old + 1) % 3 + 1)"))
        }
        #expect(harness.run { harness.leader("S").map { $0 != old } ?? false })
        topic.publish(100)
        #expect(harness.eventually { topic.isTidy })
        let objects = harness.archive.objects

        harness.holdsArchiveJob = { _, _ in false }
        harness.start(old)
        harness.run(for: .seconds(1))
        #expect(objects.allSatisfy { harness.archive.objects[$0.key] == $0.value })
        #expect(harness.run { harness.isSettled("S") })
        topic.expectAll()
    }

    @Test func `a quiet topic merges its small objects`() {
        let topic = TieredTopic { $0.archive?.objectBytes = 1 << 20 }
        for _ in 0..<16 {
            topic.publish(10)
            #expect(topic.harness.eventually { topic.isTidy })
        }
        #expect(topic.ranges.count <= 5)
        #expect(topic.metric("uploaded_bytes_total") < 5 * topic.metric("stored_bytes"))
        let (uploads, objects) = (topic.metric("uploads_total"), topic.harness.archive.objects)
        topic.harness.run(for: .seconds(3))
        #expect(
            topic.metric("uploads_total") == uploads && topic.harness.archive.objects == objects
        )
    }

    @Test func `a new key replaces all objects`() {
        let topic = TieredTopic()
        topic.fill()
        let key = ArchiveKeyID(7)
        topic.harness.options.archive?.key = key
        topic.restart()
        #expect(
            topic.harness.eventually {
                topic.ranges.allSatisfy { $0.name.key == key } && topic.isTidy
            }
        )
        #expect(topic.harness.archive.objects.keys.allSatisfy { $0.hasSuffix(key.suffix) })
        topic.expectAll()
    }

    @Test func `tiering starts on a topic with relocated messages, and can be turned off`() {
        let topic = TieredTopic { options in
            (options.topics[0].localRetention.maxBytes, options.log.relocationGainMin) = (nil, 1)
        }
        let harness = topic.harness
        topic.publish(20)
        topic.publish(400, on: "s.dead")
        topic.command(.purgeSubject(topic: "S", subject: "s.dead", before: nil, keep: 0))
        func isDeleted(_ sequence: UInt64) -> Bool { (21...420).contains(sequence) }
        #expect(harness.eventually { topic.localStart(0) > Sequence(1) })
        topic.setLocalLimit(8 << 10)
        topic.fill()
        topic.expectAll(except: isDeleted)

        topic.setLocalLimit(nil)
        let (start, ranges) = (topic.localStart(0), topic.ranges)
        topic.publish(300)
        harness.run(for: .seconds(3))
        topic.restart()
        #expect(topic.localStart(0) == start && topic.ranges == ranges)
        topic.expectAll(except: isDeleted)
    }

    @Test func `turning tiering off and on again does not start a second upload`() {
        let topic = TieredTopic()
        let harness = topic.harness
        #expect(harness.eventually { topic.isTidy })
        var isHeld = false
        harness.holdsArchiveJob = { _, job in
            if case .upload = job { isHeld = true }
            return isHeld
        }
        topic.publish(10)
        #expect(harness.eventually { isHeld })
        for limit in [nil, 8 << 10] as [UInt64?] {
            topic.setLocalLimit(limit)
            harness.run(for: .seconds(2))
        }
        harness.holdsArchiveJob = { _, _ in false }
        #expect(harness.eventually { topic.isTidy } && topic.metric("uploads_total") == 1)
    }
}
