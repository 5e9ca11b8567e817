import WiberBase
import WiberShardContext
import Yams

/// Tags, the disk quota and memory limits.
extension ConfigurationParser {
    mutating func parseDiskQuota(_ node: Node?) -> UInt64? {
        guard let quota = reader.bytes(node, "disk_quota") else { return nil }
        if quota < ClusterConfiguration.diskQuotaMin {
            reader.error(
                node,
                "`disk_quota` must be at least 512MiB, to leave space beside the write-ahead log."
            )
        }
        return quota
    }

    /// Returns `nil` for `auto`, which is the default.
    mutating func parseIOThreads(_ node: Node?) -> Int? {
        guard let node, node.scalar?.string != "auto" else { return nil }
        if let count = node.scalar.flatMap({ Int($0.string) }),
            IOThreadSetting.range.contains(count)
        {
            return count
        }
        reader.error(node, "`io_threads` must be \(IOThreadSetting.expected).")
        return nil
    }

    /// The smallest useful memory limit, in bytes.
    private static let memoryMin: UInt64 = 1 << 20

    mutating func parseMemory(_ fields: [String: Node]) -> MemoryLimits {
        var memory = MemoryLimits()
        let parts: [(String, WritableKeyPath<MemoryLimits, Int>)] = [
            ("dedup_memory", \.ids), ("subject_memory", \.subjects), ("ttl_memory", \.timesToLive),
            ("consumer_memory", \.consumers),
        ]
        for (key, part) in parts {
            guard let size = reader.bytes(fields[key], key) else { continue }
            if size < Self.memoryMin {
                reader.error(fields[key], "`\(key)` must be at least 1MiB.")
            }
            memory[keyPath: part] = Int(clamping: size)
        }
        return memory
    }

    /// The sorted tags of a node, or of a topic's placement.
    mutating func parseTags(_ node: Node?) -> [String]? {
        guard let list = reader.list(node, "tags") else { return nil }
        if list.count > NodeTag.countMax {
            reader.error(node, "Too many tags (\(list.count)): use at most \(NodeTag.countMax).")
        }
        var tags: [String] = []
        for entry in list {
            guard let tag = reader.text(entry, "tag") else { continue }
            // Check the tag alone, then against each earlier tag, to report every bad one.
            let groups: [[String]] = [[tag]] + tags.prefix(NodeTag.countMax).map { [$0, tag] }
            if let refusal = groups.compactMap({ NodeTag.refusal(of: $0) }).first {
                reader.error(entry, refusal)
            } else {
                tags.append(tag)
            }
        }
        return tags.sorted()
    }

    mutating func parseSpread(_ node: Node?) -> String? {
        guard let key = reader.text(node, "placement.spread") else { return nil }
        guard NodeTag.isValidKey(key) else {
            reader.error(
                node,
                "Invalid tag key '\(ConfigurationReader.shown(key))': use the part of a tag"
                    + " before the colon, such as zone for zone:a."
            )
            return nil
        }
        return key
    }
}

extension Node {
    /// Whether the value is `null` or `~`.
    var isNull: Bool {
        scalar.map { $0.style == .plain && ["null", "~"].contains($0.string) } ?? false
    }
}
