import WiberBackup
import WiberBase
import WiberNode
import WiberTerminal

/// The topics and the damage that `data export` and `data recover` found.
struct SalvageReport {
    let salvage: NodeSalvage

    /// One line for each topic, followed by one line for each loss.
    var text: String {
        var lines = salvage.topics.map { topic in
            "\(topic.configuration.qualifiedName): last sequence \(topic.nextSequence.previous), "
                + "\(Units.count(topic.totals.messages, "message")), "
                + Units.bytes(topic.totals.bytes)
                + (topic.consumerCount > 0
                    ? ", \(Units.count(topic.consumerCount, "consumer"))" : "")
        }
        lines += salvage.lostTopics.map { "\($0.qualifiedName): no local replica" }
        lines += salvage.topics.flatMap(Self.losses) + salvage.warnings + archiveAdvice
        return lines.isEmpty ? "There are no topics." : lines.joined(separator: "\n")
    }

    var fields: [String: Any] {
        let topics = salvage.topics.map { topic -> [String: Any] in
            let gaps = topic.gaps.map {
                ["first": $0.lowerBound.rawValue, "last": $0.upperBound.rawValue]
            }
            let archived = [
                "first": topic.archived.lowerBound.rawValue,
                "last": topic.archived.upperBound.previous.rawValue,
            ]
            return [
                "only_in_archive": topic.archived.isEmpty ? [] : [archived],
                "topic": topic.configuration.qualifiedName.description,
                "messages": topic.totals.messages,
                "bytes": topic.totals.bytes, "last_sequence": topic.nextSequence.previous.rawValue,
                "gaps": gaps, "end_lost": topic.isEndLost, "consumers": topic.consumerCount,
                "consumers_damaged": topic.areConsumersDamaged,
            ]
        }
        return [
            "topics": topics,
            "no_local_replica": salvage.lostTopics.map(\.qualifiedName.description),
            "warnings": salvage.warnings, "intact": salvage.isIntact,
            "cluster_id": salvage.clusterID?.description ?? "",
        ]
    }

    /// How to get the messages of tiered topics that this node does not have.
    private var archiveAdvice: [String] {
        guard
            salvage.topics.contains(where: { !$0.archived.isEmpty })
                || salvage.lostTopics.contains(where: \.isTiered)
        else { return [] }
        let cluster = salvage.clusterID?.description ?? "ID"
        return [
            "The archive keeps the messages of tiered topics, and a recovered cluster neither reads nor"
                + " deletes them. Restore them with `wiber restore ARCHIVE --cluster \(cluster) --topic NAME`."
        ]
    }

    private static func losses(of topic: TopicSalvage) -> [String] {
        let name = topic.configuration.qualifiedName
        var lines = topic.gaps.map { gap -> String in
            gap.lowerBound == gap.upperBound
                ? "Gap in \(name): message \(gap.lowerBound) is damaged."
                : "Gap in \(name): messages \(gap.lowerBound) to \(gap.upperBound) are damaged."
        }
        if topic.isEndLost {
            lines.append(
                "Gap in \(name): the log is damaged, so any messages after"
                    + " \(topic.nextSequence.previous) are missing."
            )
        }
        if topic.areConsumersDamaged {
            lines.append(
                "The consumers of \(name) are damaged. They deliver all messages after their ack"
                    + " floors again, and some consumers may be missing."
            )
        }
        if topic.configuration.isRestoring {
            lines.append("Topic \(name) is incomplete, because it was being restored.")
        }
        if !topic.archived.isEmpty {
            lines.append(
                "Topic \(name) lacks the messages \(topic.archived.lowerBound) to"
                    + " \(topic.archived.upperBound.previous), which are only in the archive."
            )
        }
        return lines
    }
}
