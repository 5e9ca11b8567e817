import WiberBase
import WiberManagementAPI
import WiberNode
import WiberPeerProtocol

/// The topics of an account that share one limit on storage, and their use as that limit counts it.
struct StoragePool {
    /// Identifies a limit.
    struct Key: Hashable {
        let account: AccountName
        let isMemory: Bool
        let tier: Int?

        init(of topic: HealthSnapshot.Topic) {
            account = topic.name.account
            isMemory = topic.storage.pool.isMemory
            tier = topic.storage.pool.tier
        }
    }

    let key: Key
    let topics: [HealthSnapshot.Topic]
    /// `nil` if the pool has no limit.
    let use: AccountStorage?

    /// Whether the pool is known to be well below its limit.
    var hasSpace: Bool { use?.isAlmostFull == false }

    /// Groups topics into their pools, in the order of the tiers, with disk before memory.
    static func all(of topics: [HealthSnapshot.Topic]) -> [StoragePool] {
        func rank(_ key: Key) -> Int { 2 * (key.tier ?? 0) + (key.isMemory ? 1 : 0) }
        return Dictionary(grouping: topics, by: Key.init).map(StoragePool.init)
            .sorted { rank($0.key) < rank($1.key) }
    }

    private init(_ key: Key, _ topics: [HealthSnapshot.Topic]) {
        self.key = key
        self.topics = topics
        guard let storage = topics.first?.storage, let limit = storage.limit else {
            use = nil
            return
        }
        let messages = topics.reduce(0) { $0 &+ $1.storage.messageBytes &* $1.countedCopies }
        let needed = topics.reduce(0) { $0 &+ $1.storage.disk.needed &* $1.countedCopies }
        func percent(_ bytes: UInt64, of limit: UInt64) -> Int {
            bytes >= limit ? 100 : Int(100 * Double(bytes) / Double(limit))
        }
        use = AccountStorage(
            setting: key.isMemory ? "max_memory" : "max_disk",
            replicas: key.tier,
            usedBytes: messages,
            limitBytes: limit,
            percent: max(
                percent(messages, of: limit),
                percent(needed, of: storage.neededMax ?? .max)
            )
        )
    }

    /// A sentence on the use of the limit, with a leading space; empty without a limit.
    var cause: String {
        guard let use else { return "" }
        return
            " The account's messages now use \(Wording.size(use.usedBytes)) of its \(use.setting)"
            + " of \(Wording.size(use.limitBytes))\(key.tier == nil ? ", counting every replica" : "")."
    }
}

extension HealthSnapshot.Topic {
    /// The number of times that the topic counts for its account's limit.
    var countedCopies: UInt64 { storage.pool.tier == nil ? UInt64(max(1, replicas)) : 1 }
}
