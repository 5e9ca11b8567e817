import WiberBase
package import WiberShard

/// A disk without room, from the first job that met it until each such job has run.
package struct FullDisk {
    /// The file that could not be made or grow.
    let path: String
    let since: Instant
    /// What waits for room; never empty.
    package internal(set) var waiting: Set<DiskJob>

    /// Whether everything can still be written.
    package var isOnlyLow: Bool { waiting.isSubset(of: [.reserve, .quota]) }
    /// Whether the write-ahead log takes entries: what they remove gives room, also to flushes.
    package var isLogOpen: Bool { !waiting.contains(.log) }
    /// Whether only the quota is what keeps publishes out.
    var isQuota: Bool { waiting == [.quota] }
    /// Whether a call on the disk does not return.
    var isHung: Bool { waiting.contains(.hung) }
    /// Whether disk space or the quota is used up.
    package var lacksSpace: Bool { waiting != [.hung] }

    /// The reason that health checks give.
    package var summary: String {
        if isHung { return "the disk is not responding: publishes are refused" }
        let cause =
            isQuota
            ? "the disk quota is reached"
            : "the disk is \(isOnlyLow ? "nearly full" : "full") (\(path))"
        return cause + ": reads work, but publishes are refused"
    }

    /// The reason that a publisher gets.
    ///
    /// `reserve` is in bytes.
    func refusal(_ configuration: NodeConfiguration, reserve: UInt64) -> String {
        let node = configuration.nodeName
        var cause = "The disk of node \(node) is full"
        var remedy = "free disk space on that node"
        if isHung {
            cause = "The disk of node \(node) is not responding"
            remedy = "check the disk of that node"
        } else if isQuota {
            let quota = configuration.diskQuota ?? 0
            cause = "Node \(node) has nearly reached its disk_quota of \(quota) bytes"
            remedy = "delete or purge topics on that node, or raise the quota"
        } else if isOnlyLow {
            cause = "Node \(node) has less than \(reserve) bytes free (disk_reserve)"
        }
        return "\(cause), and no other node can take over. The message was not stored. To resume"
            + " publishing, \(remedy)."
    }
}
