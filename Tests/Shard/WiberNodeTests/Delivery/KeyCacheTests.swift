import Testing
import WiberBase
import WiberLog
import WiberShardContext

@Suite("Cached messages of many keys")
struct KeyCacheTests {
    /// The bursts are in large chunks, or in chunks that are smaller than a key's share.
    @Test(arguments: [240, 3])
    func `the burst of a key is not read again for each of its turns`(chunkSize: Int) {
        let (keyCount, burst) = (40, 36)
        let harness = NodeHarness.single {
            $0.limits.checksConsistency = false
            $0.log.segmentSize = 4 << 20
            $0.log.sparseInterval = 32 << 10
            // The cache gets 1 MiB, which is less than one page for each key.
            $0.memory.buffers = 2 << 20
        }
        let subjects = (0..<keyCount * burst).map { "s.\($0 / burst)" }
        for start in stride(from: 0, to: subjects.count, by: chunkSize) {
            harness.store(subjects: Array(subjects[start...].prefix(chunkSize)), size: 2_000)
        }
        let keys = #""metadata":{"wiber.key":"subject:2","wiber.key.in_flight":"unlimited"}"#
        harness.addConsumer(more: keys)
        harness.run(for: .seconds(3))
        let worker = Worker(harness, on: 0)
        func serve(rounds: ClosedRange<Int>) {
            for round in rounds {
                worker.pull("\(keyCount)")
                #expect(worker.waitForMessages(round * keyCount, within: .seconds(20)))
            }
        }
        harness.slowReads = .milliseconds(100)
        // Some keys get their first message from an earlier read, and read in the second round.
        serve(rounds: 1...2)
        let start = harness.now
        serve(rounds: 3...5)
        // Only the keys whose page has ended need another read.
        #expect(harness.now.since(start) < .milliseconds(100 * UInt64(keyCount) / 2))
        #expect(Set(worker.sequences).count == 5 * keyCount)
    }
}
