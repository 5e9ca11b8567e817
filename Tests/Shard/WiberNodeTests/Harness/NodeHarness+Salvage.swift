import TestDisk
import Testing
import WiberBase
import WiberLog

@testable import WiberNode
@testable import WiberShardContext

extension NodeHarness {
    /// Stops a node, and replaces its disk with a recovered one-node cluster.
    func recover(_ nodeIndex: Int) throws {
        kill(nodeIndex)
        let disk = MemoryDisk()
        var rebuild = try ClusterRebuild(
            disk,
            nodeName: machines[nodeIndex].name,
            storeID: UniqueID(high: random.next(), low: 1),
            now: time(nodeIndex).wall,
            digester: Self.digester
        )
        try rebuild.write(
            try NodeSalvage(machines[nodeIndex].disk),
            clusterID: UniqueID(high: random.next(), low: 1)
        )
        machines[nodeIndex].disk = disk.afterPowerCut(seed: 1)
    }

    /// Runs until a node reports that it is healthy.
    func becomesReady(_ nodeIndex: Int) -> Bool {
        run { self.machines[nodeIndex].core.map { $0.readiness() == nil } ?? false }
    }
}

extension TopicSalvage {
    /// The salvaged topic as verified backup blocks.
    func blocks() throws -> [[UInt8]] {
        var blocks: [[UInt8]] = []
        try forEachBlock(backup: UniqueID(high: 1, low: 1), takenAt: .zero) { blocks.append($0) }
        try NodeHarness.check(blocks)
        return blocks
    }

    /// The salvaged messages.
    func stored() throws -> [NodeHarness.Stored] {
        var found: [NodeHarness.Stored] = []
        try forEachMessage { message in
            let text = String(decoding: message.body.payload, as: UTF8.self)
            found.append(NodeHarness.Stored(sequence: message.sequence.rawValue, text: text))
        }
        return found
    }
}
