package import WiberAdminClient
import WiberBackup
import WiberBase
import WiberNIO
package import WiberNode
import WiberShardContext

/// Writes the topics of a stopped node as a backup.
package enum ExportOperation {
    /// Writes every salvaged topic, and verifies each block on the way.
    ///
    /// - Throws: ``ClientError`` or `LogError`; the backup is then recognizably incomplete.
    package static func run(_ salvage: NodeSalvage, to target: BackupTarget) throws {
        var check = BackupCheck()
        let now = SystemClock().time.wall
        for topic in salvage.topics {
            try target.begin(topic.configuration.qualifiedName.description)
            try topic.forEachBlock(backup: .random(), takenAt: now) { bytes in
                _ = try check.take(try Block.decode(bytes[...]))
                try target.write(bytes[...])
            }
            try target.end()
        }
        try target.finish(ContentsBlock(topics: check.topics))
    }
}

extension UniqueID {
    /// Returns a random ID, which is never zero.
    static func random() -> UniqueID {
        UniqueID(high: .random(in: 0...UInt64.max), low: .random(in: 1...UInt64.max))
    }
}
