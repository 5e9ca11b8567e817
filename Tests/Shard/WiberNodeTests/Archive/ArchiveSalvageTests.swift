import Testing
import WiberBackup
import WiberBase
import WiberLog
import WiberSim

@testable import WiberNode
@testable import WiberShardContext

@Suite("Copies of a tiered topic")
struct ArchiveSalvageTests {
    @Test func `a salvage names the archived messages, and a recovery leaves their objects`() throws
    {
        let topic = TieredTopic { $0.cleanup.trashDelay = .seconds(1) }
        let harness = topic.harness
        topic.fill()
        let (start, folder) = (topic.localStart(0), topic.folder)
        harness.kill(0)
        let objects = try harness.archive.list(folder)
        #expect(try LogCheck.run(harness.machines[0].disk).isSound)
        let salvage = try NodeSalvage(harness.machines[0].disk)
        let found = try #require(salvage.topics.first { $0.configuration.name == "S" })
        #expect(salvage.isIntact && found.archived == Sequence(1)..<start)
        #expect(found.totals.messages == 501 - start.rawValue)
        _ = try found.blocks()

        try harness.recover(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
        #expect(harness.eventually { topic.isTidy })
        #expect(topic.history(0) == Array(start.rawValue..<501))
        topic.command(.deleteTopic(name: "S"))
        let isDeleted = harness.eventually {
            harness.archive.objects.count <= objects.count
        }
        #expect(try isDeleted && harness.archive.list(folder) == objects)
    }

    @Test func `a stream snapshot has the archived messages`() {
        let topic = TieredTopic()
        topic.fill()
        let client = SnapshotClient(topic.harness, at: 0)
        let response = client.restore(client.snapshot("S"), as: "copy")
        #expect(response.contains("stream_create_response"), "\(response)")
        #expect(topic.history(0, of: "copy") == Array(1...500))
    }
}
