import TestDisk
import WiberBase

@testable import WiberLog
@testable import WiberNode

/// Injection of disk corruption, and inspection of its repair.
extension NodeHarness {
    /// The segment files of a topic on one node, oldest first.
    func segments(_ topic: String, _ nodeIndex: Int) -> [String] {
        machines[nodeIndex].disk.paths.filter {
            $0.hasPrefix("topics/") && $0.contains("-\(topic)/") && !$0.hasSuffix(".sum")
                && !$0.contains("/checkpoint")
        }
    }

    /// Flips one bit of a file.
    func flip(_ path: String, bit: Int, on nodeIndex: Int) {
        var bytes = machines[nodeIndex].disk.bytes(path)
        guard bit / 8 < bytes.count else { return }
        bytes[bit / 8] ^= 1 << UInt8(bit % 8)
        machines[nodeIndex].disk.set(path, bytes)
    }

    /// Fills a range of a file with zeros, like a lost write.
    func erase(_ path: String, _ range: Range<Int>, on nodeIndex: Int) {
        var bytes = machines[nodeIndex].disk.bytes(path)
        for byte in range.clamped(to: bytes.indices) { bytes[byte] = 0 }
        machines[nodeIndex].disk.set(path, bytes)
    }

    /// The metric `wiber_<name>_total` of a node, or 0 if the node is down.
    func counter(_ name: String, _ nodeIndex: Int) -> UInt64 {
        machines[nodeIndex].core?.metric("wiber_\(name)_total") ?? 0
    }

    /// Publishes until the oldest messages are on disk only, in chunks of about 1,300 bytes.
    func fill(_ topic: String, rounds: Int = 90) {
        let client = connect(to: machines.indices.first { machines[$0].core != nil } ?? 0)
        let text = String(repeating: "x", count: 80)
        for round in 0..<rounds {
            ask(client, (0..<10).map { "PUB \(topic) \(round)-\($0)-\(text)" })
            _ = answers(client)
        }
        disconnect(client)
        _ = run { self.isSettled(topic) }
    }

    /// The reply of one node to a HISTORY request for the first 1,000 messages.
    func history(_ topic: String, _ nodeIndex: Int) -> String {
        ask(node: nodeIndex, "HISTORY \(topic) 1 1000").joined()
    }

    /// A batch of a node's write-ahead log.
    struct LoggedBatch {
        var path: String
        var offset: Int
        var header: BatchHeader
        var rows: [RecordHeader]

        /// The file offset of a row's payload.
        func payload(of row: Int) -> Int {
            offset + BatchHeader.size + header.tableLength
                + rows[..<row].reduce(0) { $0 + $1.payloadLength }
        }
    }

    /// The batches that a node needs at its next start, in order.
    func batches(_ nodeIndex: Int) throws -> [LoggedBatch] {
        let disk = machines[nodeIndex].disk
        var slots = RecordRecovery(disk)
        guard let superblock = try slots.superblock() else { return [] }
        var scan = WALScan(disk, salt: superblock.salt, fileCount: superblock.walFileCount)
        try scan.run()
        return try scan.chain().items.compactMap { item -> LoggedBatch? in
            guard case .batch(let found) = item else { return nil }
            var rows: [RecordHeader] = []
            var reader = BatchReader(disk, found)
            _ = try reader.read { row in rows.append(row.header) }
            return LoggedBatch(
                path: found.file.path,
                offset: found.offset,
                header: found.header,
                rows: rows
            )
        }
    }

    /// Corrupts an entry in a node's write-ahead log, and returns whether the entry was found.
    func corruptEntry(
        _ topic: String,
        at index: LogIndex,
        on nodeIndex: Int,
        group: GroupID
    ) throws -> Bool {
        for batch in try batches(nodeIndex).reversed() {
            let row = batch.rows.firstIndex {
                $0.kind == .entry && $0.group == group && $0.index == index
            }
            guard let row else { continue }
            flip(batch.path, bit: (batch.payload(of: row) + 100) * 8, on: nodeIndex)
            return true
        }
        return false
    }
}
