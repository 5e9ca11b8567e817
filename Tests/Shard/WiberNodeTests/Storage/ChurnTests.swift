import TestDisk
import Testing
import WiberBase
import WiberMeta

@testable import WiberLog
@testable import WiberNode
@testable import WiberShardContext

@Suite("What is created and deleted again leaves nothing behind")
struct ChurnTests {
    private func size(_ harness: NodeHarness) -> Int {
        let disk = harness.machines[0].disk
        return disk.paths.filter { $0.contains("-S/") }.reduce(0) { $0 + disk.bytes($1).count }
    }

    @Test func `topics that come and go within a minute reuse their slots`() throws {
        var options = NodeHarness.Options()
        options.nodes = 1
        // The test does not fill this file, whose reuse would sync the meta log.
        options.log.firstWALFileSize = 12 << 20
        options.log.retainedBytes = 4 << 20
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        for number in 0..<300 {
            let name = "topic-\(number)"
            let topic = TopicConfiguration(name: name, replicas: 1)
            #expect(harness.administer(at: 0, .createTopic(topic)) == .done)
            #expect(harness.administer(at: 0, .deleteTopic(name: name)) == .done)
            harness.run(for: .milliseconds(10))
        }
        let store = try #require(harness.machines[0].core).store
        let (slotCount, cachedCount) = (
            store.logs.groups.count, store.logs.groups.first?.entries.count ?? 0
        )
        #expect(slotCount < 130 && cachedCount < 260)
        harness.cutPower(0)
        harness.start(0)
        #expect(harness.becomesReady(0) && harness.machines[0].core?.meta.topicCount == 0)
    }

    @Test(arguments: ["", "a"])
    func `consumers that come and go do not grow their topic`(letters: String) {
        var options = NodeHarness.Options()
        (options.nodes, options.log.relocationGainMin) = (1, 32 << 10)
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        harness.stream("S", #""subjects":["s.>"]"#)
        harness.store(letters: letters)
        let more = #""description":"\#(String(repeating: "x", count: 3_000))""#
        for number in 0..<100 {
            #expect(!harness.addConsumer("C\(number)", more: more).contains("error"))
            #expect(harness.consumerAPI("DELETE.S.C\(number)").contains("success"))
            harness.run(for: .milliseconds(50))
        }
        harness.run(for: .seconds(5))
        #expect(size(harness) < 128 << 10)
        harness.restart()
        #expect(harness.contents().first == UInt64(letters.count))
    }
}
