import Testing
import WiberBackup
import WiberBase
import WiberLog
import WiberReplica
import WiberSim
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

@Suite("Deletions in the archive")
struct ArchiveDeletionTests {
    @Test func `retention deletes objects, and later the rest of the oldest one`() {
        let topic = TieredTopic { options in
            options.topics[0].retention.maxMessages = 595
            options.archive?.expiryDelay = .seconds(5)
        }
        topic.fill()
        topic.publish(300)
        #expect(topic.harness.eventually { topic.isTidy && !topic.isStored(1) })
        #expect(topic.harness.firstSequence("S", 0) == 206)
        #expect(topic.harness.eventually { !topic.isStored(205) && topic.isTidy })
        topic.expectAll { $0 < 206 }
    }

    @Test func `a purge of whole objects needs no read`() {
        let topic = TieredTopic()
        topic.fill()
        topic.harness.holdsArchiveJob = { _, job in job.isRead }
        let end = topic.ranges[2].sequences.upperBound
        topic.command(.purge(topic: "S", before: end))
        #expect(topic.group(0)?.topic.liveMessages == 501 - end.rawValue)
        #expect(topic.harness.eventually { topic.isTidy && !topic.isStored(end.rawValue - 1) })
    }

    @Test func `purges and erasures reach the objects`() {
        let topic = TieredTopic()
        topic.fill()
        topic.command(.purge(topic: "S", before: Sequence(8)))
        topic.command(.erase(topic: "S", Sequence(100)))
        topic.command(.purgeSubject(topic: "S", subject: "s.2", before: nil, keep: 0))
        #expect(topic.harness.eventually { ![7, 100, 8, 500].contains(where: topic.isStored) })
        topic.expectAll { $0 < 8 || $0 == 100 || $0 % 3 == 2 }
        topic.command(.purge(topic: "S", before: Sequence(501)))
        #expect(
            topic.harness.eventually { topic.isTidy && topic.harness.archive.objects.count == 1 }
        )
    }

    @Test func `an erasure is pending until the archive no longer has the message`() {
        let topic = TieredTopic()
        topic.publish(20)
        #expect(topic.harness.eventually { topic.isTidy })
        topic.harness.archive.isFailing = true
        topic.command(.erase(topic: "S", Sequence(4)))
        #expect(topic.harness.eventually { topic.metric("failures_total") > 2 })
        #expect(topic.metric("deletions_pending") == 1)
        topic.harness.archive.isFailing = false
        #expect(topic.harness.eventually { topic.metric("deletions_pending") == 0 })
        #expect(!topic.isStored(4))
    }

    @Test func `an erasure reaches a message that retention has already deleted`() {
        let topic = TieredTopic { $0.topics[0].retention.maxMessages = 505 }
        topic.fill()
        topic.publish(10)
        #expect(topic.harness.eventually { topic.isTidy } && topic.isStored(3))
        topic.command(.erase(topic: "S", Sequence(3)))
        #expect(topic.harness.eventually { !topic.isStored(3) })
    }

    @Test func `a message that is erased during its upload leaves the archive`() {
        let topic = TieredTopic()
        var isHeld = false
        topic.harness.holdsArchiveJob = { _, job in
            if case .upload = job { isHeld = true }
            return isHeld
        }
        topic.publish(20)
        #expect(topic.harness.eventually { isHeld })
        topic.command(.erase(topic: "S", Sequence(4)))
        topic.harness.holdsArchiveJob = { _, _ in false }
        #expect(topic.harness.eventually { topic.isTidy && !topic.isStored(4) })
    }

    @Test func `a removal is refused while the archive cannot tell the message's size`() {
        let topic = TieredTopic()
        topic.fill()
        topic.harness.archive.isFailing = true
        let outcome = topic.harness.administer(at: 0, .erase(topic: "S", Sequence(4)))
        #expect("\(outcome.debugDescription)".contains("Nothing was removed. The archive cannot"))
    }

    @Test(arguments: [false, true])
    func `the objects of a deleted topic go, unless they are marked`(isKept: Bool) {
        let topic = TieredTopic { $0.cleanup.trashDelay = .seconds(1) }
        let harness = topic.harness
        topic.publish(100)
        #expect(harness.eventually { topic.isTidy })
        let folder = topic.folder
        if isKept { harness.archive.objects[folder + "/" + ArchiveManifest.keepMarker] = [] }
        let foreign = ["other-cluster/5-S/\(topic.ranges[0].name.file)": [UInt8(1)]]
        harness.archive.objects.merge(foreign) { $1 }
        let before = harness.archive.objects
        topic.command(.deleteTopic(name: "S"))
        harness.run(for: .seconds(4))
        #expect(harness.archive.objects == (isKept ? before : foreign))
    }

    @Test func `an orphan is collected, and other files are not`() {
        let topic = TieredTopic { $0.archive?.listInterval = .seconds(3) }
        let harness = topic.harness
        topic.publish(100)
        #expect(harness.eventually { topic.isTidy })
        let orphan = topic.path(ArchiveName(.messages, term: .zero, attempt: 9, key: .plain))
        let newer = topic.path(ArchiveName(.messages, term: Term(99), attempt: 1, key: .plain))
        let others = [newer, topic.folder + "/notes.txt"]
        for path in others + [orphan] { harness.archive.objects[path] = [1] }
        #expect(harness.eventually { harness.archive.objects[orphan] == nil })
        #expect(others.allSatisfy { harness.archive.objects[$0] != nil })
    }
}
