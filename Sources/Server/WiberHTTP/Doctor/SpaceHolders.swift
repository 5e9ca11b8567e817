import WiberBase
import WiberClientProtocols
import WiberManagementAPI
import WiberNode
import WiberPeerProtocol

/// Names the largest holders of a node's or an account's space, and the actions that free it.
///
/// Each part needs a different action. A purge, for example, frees no message IDs.
struct SpaceHolders {
    /// The maximum number of holders in a finding, and of topics for each of them.
    private static let namedMax = 3
    /// A holder with less than this fraction of the space is not worth an action.
    private static let shareDivisor: UInt64 = 10

    private enum Content: Equatable {
        case part(DiskPart)
        case writeAheadLog
        case otherFiles
    }

    private struct Topic {
        let name: TopicName
        let kind: TopicKind
        let bytes: UInt64
    }

    private struct Holder {
        let content: Content
        let bytes: UInt64
        /// The largest topic comes first.
        var topics: [Topic] = []
    }

    /// The largest holder comes first.
    private let holders: [Holder]
    /// A sentence on how to get more space, which always helps.
    private let enlargement: String
    /// Whether the topics can be in any account, so that the commands cannot name it.
    private let spansAccounts: Bool

    private init(_ all: [Holder], enlargement: String, spansAccounts: Bool) {
        let least = max(1, all.reduce(0) { $0 &+ $1.bytes } / Self.shareDivisor)
        let large = all.filter { $0.bytes >= least }.sorted { $0.bytes > $1.bytes }
        holders = Array(large.prefix(Self.namedMax))
        self.enlargement = enlargement
        self.spansAccounts = spansAccounts
    }

    /// The holders of one of a node's disk budgets; `nil` for any other budget.
    ///
    /// `disk` is `nil` if the node has not answered. It names the topics of all accounts, so only
    /// a user who oversees the cluster may see the result.
    init?(of budget: Budget, on disk: UsageReport.Disk?) {
        guard [.diskQuota, .diskReserve, .diskSpace].contains(budget) else { return nil }
        var all = (disk?.parts ?? []).compactMap { entry in
            DiskPart(rawValue: entry.name).map { part in
                let topics = entry.largest.map {
                    Topic(
                        name: $0.qualifiedName,
                        kind: TopicKind(rawValue: $0.kind) ?? .plain,
                        bytes: $0.bytes
                    )
                }
                return Holder(content: .part(part), bytes: entry.bytes, topics: topics)
            }
        }
        all.append(Holder(content: .writeAheadLog, bytes: disk?.walBytes ?? 0))
        guard budget != .diskQuota else {
            self.init(all, enlargement: "raise disk_quota.", spansAccounts: true)
            return
        }
        all.append(Holder(content: .otherFiles, bytes: disk?.otherBytes ?? 0))
        self.init(all, enlargement: "add disk space.", spansAccounts: true)
    }

    /// The holders of the storage limit that applies to `topic`, which is one of `pool`.
    init(ofAccountOf topic: HealthSnapshot.Topic, in pool: StoragePool) {
        func holder(_ part: DiskPart, _ size: (HealthSnapshot.Storage) -> UInt64) -> Holder {
            let topics = pool.topics.map {
                Topic(name: $0.name, kind: $0.kind, bytes: size($0.storage) &* $0.countedCopies)
            }.filter { $0.bytes > 0 }
            let largest = topics.sorted {
                $0.bytes == $1.bytes ? $0.name < $1.name : $0.bytes > $1.bytes
            }
            return Holder(
                content: .part(part),
                bytes: topics.reduce(0) { $0 &+ $1.bytes },
                topics: Array(largest.prefix(Self.namedMax))
            )
        }
        // An account has a limit on its messages, and a higher one on all the space that it needs.
        // Reclaimable space counts for neither.
        let limit = Double(topic.storage.limit ?? .max)
        let neededMax = Double(topic.storage.neededMax ?? .max)
        let messages = holder(.messages) { $0.messageBytes }
        let needed = [DiskPart.messages, .ids, .consumers, .index].map { part in
            holder(part) { part.bytes(in: $0.disk) }
        }
        var holders: [Holder] = []
        if needed.reduce(0, { $0 + Double($1.bytes) }) >= 0.9 * neededMax {
            holders = needed
            // Compressed or archived messages can reach their own limit with little disk space.
            if Double(messages.bytes) >= 0.9 * limit { holders[0] = messages }
        } else if Double(messages.bytes) >= limit / 2 {
            holders = [messages]
        }
        let setting = topic.storage.pool.isMemory ? "max_memory" : "max_disk"
        self.init(holders, enlargement: "raise the account's \(setting).", spansAccounts: false)
    }

    /// One sentence for each holder, with a leading space; empty if no holder is known.
    var cause: String {
        holders.map { holder in
            let start = " \(Self.subject(holder.content)) \(Wording.size(holder.bytes))"
            if holder.topics.count == 1 { return "\(start) in \(holder.topics[0].name)." }
            let topics = holder.topics.map { "\(Wording.size($0.bytes)) in \($0.name)" }
            return start + (topics.isEmpty ? "." : ", including \(Wording.list(topics)).")
        }.joined()
    }

    /// The action for each holder, followed by the way to get more space.
    var remedy: String {
        guard !holders.isEmpty else {
            return enlargement.prefix(1).uppercased() + enlargement.dropFirst()
        }
        var actions: [String] = holders.map(Self.action)
        if spansAccounts, holders.flatMap(\.topics).contains(where: { !$0.name.account.isGlobal }) {
            actions.insert("Log in as a user of the account that has the topic.", at: 0)
        }
        return (actions + ["You can also " + enlargement]).joined(separator: " ")
    }

    private static func subject(_ content: Content) -> String {
        switch content {
        case .part(.messages): "Messages take"
        case .part(.ids): "Message IDs take"
        case .part(.consumers): "Consumers take"
        case .part(.index): "Indexes take"
        case .part(.reclaimable): "Reclaimable data takes"
        case .writeAheadLog: "The write-ahead log takes"
        case .otherFiles: "Files outside Wiber take"
        }
    }

    private static func action(for holder: Holder) -> String {
        let kind = holder.topics.first?.kind ?? .plain
        return switch holder.content {
        case .part(.messages): deletions(in: holder.topics)
        case .part(.ids):
            "Wait until the deduplication window has passed, or shorten it with"
                + " \(windowOption(of: kind))."
        case .part(.consumers):
            "Acknowledge the pending messages, or delete unused consumers with `wiber consumer rm`."
        case .part(.index): "Use fewer distinct subjects or keys, because each one is in an index."
        case .part(.reclaimable):
            "Reclaimable data is freed within a minute once it exceeds the topic's live data plus"
                + " 512 KiB. If more stays, check the topic for a running backup,"
                + " a lagging replica or a missing leader."
        case .writeAheadLog:
            "The write-ahead log shrinks by itself once its entries are in segments. If it stays"
                + " large, check the node's log for write errors."
        case .otherFiles: "Delete or move the other files on that file system."
        }
    }

    /// Each kind of topic has its own command, so the advice names the topics if their kinds differ.
    private static func deletions(in topics: [Topic]) -> String {
        var actions: [(text: String, names: [String])] = []
        for topic in topics {
            let text = deletion(in: topic.kind)
            if let index = actions.firstIndex(where: { $0.text == text }) {
                actions[index].names.append(topic.name.description)
            } else {
                actions.append((text, [topic.name.description]))
            }
        }
        guard actions.count > 1 else { return actions.first?.text ?? deletion(in: .plain) }
        return actions.map { text, names in
            "In \(Wording.list(names)), \(text.prefix(1).lowercased())\(text.dropFirst())"
        }.joined(separator: " ")
    }

    private static func deletion(in kind: TopicKind) -> String {
        switch kind {
        case .plain, .supervisor:
            "Delete messages with `wiber topic purge`, or lower the limits with `wiber topic edit`."
        case .keyValue: "Delete keys with `wiber kv purge`."
        case .objects: "Delete objects with `wiber object rm`."
        case .queue:
            "Let the workers finish the jobs. Delete the dead ones with `wiber job cancel QUEUE"
                + " --state dead`, or all of them with `wiber queue purge`. Schedules count too, and"
                + " `wiber schedule rm` deletes one. The results of finished jobs stay until you"
                + " shorten `wiber queue edit --dedup-window`."
        case .delayQueue: "Delete delayed messages with `wiber topic purge`."
        case .mqtt: "Delete unused MQTT sessions or retained messages."
        }
    }

    private static func windowOption(of kind: TopicKind) -> String {
        switch kind {
        case .queue: "`wiber queue edit --dedup-window`"
        case .delayQueue: "`--dedup-window` on the topic that the messages are for"
        case .plain, .supervisor, .keyValue, .objects, .mqtt: "`wiber topic edit --dedup-window`"
        }
    }
}
