import WiberBase
package import WiberShardContext

/// A period in which the disk blocks writes, until every blocked job has succeeded.
package struct FullDisk {
    /// The file or the limit that was blocked first.
    let path: String
    /// The blocked jobs and the exceeded limits; never empty.
    package internal(set) var waiting: Set<DiskJob>

    /// Whether only limits are exceeded, so that jobs still succeed.
    package var isOnlyLow: Bool { waiting.isSubset(of: [.reserve, .emergency, .quota]) }
    /// Whether the file system has no free space left for messages.
    var isExhausted: Bool { !waiting.isDisjoint(with: [.log, .flush, .emergency]) }
    /// Whether the write-ahead log accepts entries.
    ///
    /// An entry that deletes messages frees space, which can unblock a flush.
    package var isLogOpen: Bool { !waiting.contains(.log) }
    /// Whether the quota is the only cause.
    var isQuota: Bool { waiting == [.quota] }
    /// Whether a disk call has not returned.
    package var isHung: Bool { waiting.contains(.hung) }
    /// Whether disk space or the quota is used up.
    package var lacksSpace: Bool { waiting != [.hung] }

    /// The reason that health checks give.
    package var summary: String {
        if isHung { return "the disk is not responding: publishes are refused" }
        let cause =
            isQuota
            ? "the disk quota is reached"
            : "the disk is \(isExhausted ? "full" : "nearly full") (\(path))"
        return cause + ": reads work, but publishes are refused"
    }

    /// The reason that a publisher gets.
    ///
    /// `reserve` is in bytes.
    func refusal(_ shard: ShardContext, reserve: UInt64) -> String {
        let node = shard.configuration.nodeName
        var cause = "The disk of node \(node) is full"
        // A purge frees only messages, and the publisher may not learn of other accounts' topics.
        let hint = "`wiber doctor` shows an operator what holds the space"
        var remedy = "free disk space on that node. \(hint)"
        if isHung {
            cause = "The disk of node \(node) is not responding"
            remedy = "check the disk of that node"
        } else if isQuota {
            let quota = shard.diskLimits.quota ?? 0
            cause = "Node \(node) has nearly reached its disk_quota of \(quota) bytes"
            remedy = "raise the quota, or free space on that node. \(hint)"
        } else if !isExhausted {
            cause = "Node \(node) has less than \(reserve) bytes free (disk_reserve)"
        }
        return "\(cause), and no other node can take over. The message was not stored. To resume"
            + " publishing, \(remedy)."
    }
}
