import TestDisk
import WiberBase

@testable import WiberNode
@testable import WiberRepair

/// The search for erased data.
extension NodeHarness {
    /// The files of all nodes that have a text, each with the name of its node.
    func files(with text: String) -> [String] {
        machines.flatMap { machine in
            machine.disk.paths.filter { Self.contains(machine.disk.bytes($0), text) }
                .map { "\(machine.name)/\($0)" }
        }
    }

    /// Runs until no node has a pending erasure, and returns whether that has happened in time.
    func finishesErasures() -> Bool {
        run(within: .seconds(60)) {
            machines.compactMap(\.core).allSatisfy { $0.repair.eraser.totalPendingCount == 0 }
        }
    }

    private static func contains(_ file: [UInt8], _ text: String) -> Bool {
        let bytes = Array(text.utf8)
        return file.indices.contains { file[$0] == bytes[0] && file[$0...].starts(with: bytes) }
    }
}
