import TestDisk
import Testing
import WiberBase
import WiberLog

@testable import WiberNode
@testable import WiberShard

extension NodeHarness {
    /// Stops a node, and replaces its disk with a recovered one-node cluster.
    func recover(_ place: Int) throws {
        kill(place)
        let disk = MemoryDisk()
        var rebuild = try ClusterRebuild(
            disk,
            nodeName: machines[place].name,
            storeID: UniqueID(high: random.next(), low: 1),
            now: time(place).wall
        )
        try rebuild.write(
            try NodeSalvage(machines[place].disk),
            clusterID: UniqueID(high: random.next(), low: 1)
        )
        machines[place].disk = disk.afterPowerCut(seed: 1)
    }

    /// Runs until a node reports that it is healthy.
    func becomesReady(_ place: Int) -> Bool {
        run { self.machines[place].core.map { $0.readiness() == nil } ?? false }
    }
}

extension TopicSalvage {
    /// The topic's backup, which was verified.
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
