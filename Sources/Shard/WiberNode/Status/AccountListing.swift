import WiberAuth
public import WiberBase
import WiberCluster
import WiberJSON
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// The accounts that are configured or still have topics: the document at `/api/accounts`.
public struct AccountListing: Sendable {
    private struct Usage {
        var topics: UInt64 = 0
        var messages: UInt64 = 0
        var bytes: UInt64 = 0
    }

    private let accounts: AccountTable
    private let usage: [AccountName: Usage]

    /// Sums up the topics of the whole cluster, in O(topics) time.
    static func scan(
        _ accounts: AccountTable,
        _ groups: GroupTable,
        _ reports: TopicReports
    ) -> Scan<Self> {
        let configured = Scan(accounts.all, into: [AccountName: Usage]()) { $0[$1.name] = Usage() }
        return configured.then { usage in
            groups.scanTopics(into: usage) { usage, slot, group in
                let (isHere, report) = (group.memberID != nil, reports.received(slot))
                var sum = usage[group.account] ?? Usage()
                sum.topics += 1
                sum.messages &+= isHere ? group.topic.liveMessages : report?.messages ?? 0
                sum.bytes &+= isHere ? group.topic.countedBytes : report?.bytes ?? 0
                usage[group.account] = sum
            }
        }.map { Self(accounts: accounts, usage: $0) }
    }

    /// Returns whether an account is configured or has topics.
    public func contains(_ account: AccountName) -> Bool { usage[account] != nil }

    /// A JSON array, sorted by name.
    public var json: [UInt8] {
        var json = JSONWriter()
        json.array(usage.sorted { $0.key < $1.key }) { json, entry in
            json.object { json in
                json.field("name", entry.key.description)
                json.field("configured", accounts[entry.key] != nil)
                json.field("system", entry.key == accounts.system)
                json.field("jetstream", accounts[entry.key]?.jetStream != nil)
                json.field("topics", entry.value.topics)
                json.field("messages", entry.value.messages)
                json.field("bytes", entry.value.bytes)
            }
        }
        return json.bytes
    }
}
