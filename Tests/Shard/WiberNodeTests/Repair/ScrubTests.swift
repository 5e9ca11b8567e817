import TestDisk
import Testing
import WiberBase

@testable import WiberNode
@testable import WiberShardContext

@Suite("Scrubbing")
struct ScrubTests {
    private func harness() -> NodeHarness {
        var options = NodeHarness.Options()
        options.limits.scrubInterval = .seconds(5)
        options.limits.scrubDelay = .seconds(1)
        let harness = NodeHarness(options)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        harness.fill("news", rounds: 120)
        return harness
    }

    @Test func `passes repeat and read all segments`() {
        let harness = harness()
        harness.run(for: .seconds(6))
        let passes = harness.counter("scrub_passes", 1)
        let bytes = harness.counter("scrubbed_bytes", 1)
        harness.run(for: .seconds(5))
        #expect(harness.counter("scrub_passes", 1) == passes + 1)
        #expect(harness.counter("scrubbed_bytes", 1) - bytes > 100_000)
        #expect(harness.counter("damage_found", 1) == 0)
    }

    @Test(arguments: [5, 30, 70, 5_000, -10, -60, -129, -140])
    func `a flipped bit in any part of any segment is found and repaired`(byte: Int) {
        let harness = harness()
        let paths = harness.segments("news", 2)
        let before = paths.map { harness.machines[2].disk.bytes($0) }
        for (path, bytes) in zip(paths, before).dropLast() {
            harness.flip(path, bit: (byte < 0 ? bytes.count + byte : byte) * 8 + 1, on: 2)
        }
        harness.run(for: .seconds(12))
        for (path, bytes) in zip(paths, before).dropLast() {
            let isSame = harness.machines[2].disk.bytes(path) == bytes
            #expect(isSame, "\(path) byte \(byte)")
        }
        #expect(harness.counter("repairs", 2) == UInt64(paths.count - 1))
        #expect(harness.counter("repairs_failed", 2) == 0)
    }

    @Test func `unrepairable damage does not block other repairs`() {
        let harness = harness()
        for nodeIndex in 0..<3 {
            harness.flip(harness.segments("news", nodeIndex)[0], bit: 3_000 * 8, on: nodeIndex)
        }
        let path = harness.segments("news", 2)[1]
        let before = harness.machines[2].disk.bytes(path)
        harness.flip(path, bit: 3_000 * 8, on: 2)
        harness.run(for: .seconds(40))
        let isSame = harness.machines[2].disk.bytes(path) == before
        #expect(isSame)
        #expect(harness.counter("repairs_failed", 2) > 0)
        #expect(harness.counter("scrub_passes", 2) > 0)
    }
}
