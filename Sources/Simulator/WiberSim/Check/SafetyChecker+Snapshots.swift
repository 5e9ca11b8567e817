import WiberBase
import WiberNode
import WiberPeerProtocol

/// Checks that snapshots contain only committed entries
/// (docs/design/elections.md#committed-snapshots).
extension SafetyChecker {
    /// Checks a snapshot that `machine` is sending.
    func check(_ snapshot: InstallSnapshot, _ machine: Machine) {
        let parts = [("entry", snapshot.first), ("configuration", snapshot.configuration)]
        for (what, bytes) in parts where !bytes.isEmpty {
            let chunk = bytes.withUnsafeBytes { try? Chunk.decode($0) }
            require(
                chunk.map { isCommitted($0, snapshot.group) } ?? false,
                "a snapshot is committed",
                "\(machine.name) sends a snapshot of group \(snapshot.group) from"
                    + " \(chunk.map { "\($0.id)" } ?? "nothing") whose \(what) is not committed"
            )
        }
    }

    private func isCommitted(_ chunk: Chunk, _ group: GroupID) -> Bool {
        guard let entries = groups[group]?.entries, chunk.header.index > .zero,
            chunk.header.index.rawValue <= UInt64(entries.count)
        else { return false }
        return entries[Int(chunk.header.index.rawValue) - 1].checksum == chunk.header.checksum
    }
}
