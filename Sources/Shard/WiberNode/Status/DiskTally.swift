import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberPeerProtocol

/// Sums up the disk space of a node's replicas by part, and keeps the largest topics of each part.
struct DiskTally {
    /// The number of topics that are listed for each part.
    private static let listedMax = 3

    private struct Holder {
        let name: TopicName
        let kind: TopicKind
        let bytes: UInt64
    }

    private var totals: [DiskPart: UInt64] = [:]
    /// The largest topic comes first.
    private var largest: [DiskPart: [Holder]] = [:]

    mutating func add(_ use: DiskUse, of topic: TopicConfiguration) {
        for part in DiskPart.allCases {
            let bytes = part.bytes(in: use)
            guard bytes > 0 else { continue }
            totals[part, default: 0] &+= bytes
            var holders = largest[part] ?? []
            let position = holders.count { $0.bytes >= bytes }
            guard position < Self.listedMax else { continue }
            let holder = Holder(name: topic.qualifiedName, kind: topic.kind, bytes: bytes)
            holders.insert(holder, at: position)
            largest[part] = Array(holders.prefix(Self.listedMax))
        }
    }

    /// Writes the field `parts`.
    func write(into json: inout JSONWriter) {
        json.array("parts", DiskPart.allCases) { json, part in
            json.object { json in
                json.field("name", part.rawValue)
                json.field("bytes", totals[part] ?? 0)
                json.array("largest", largest[part] ?? []) { json, holder in
                    json.object { Self.write(holder, into: &$0) }
                }
            }
        }
    }

    private static func write(_ holder: Holder, into json: inout JSONWriter) {
        json.field("topic", holder.name.name)
        if !holder.name.account.isGlobal { json.field("account", holder.name.account.description) }
        json.field("kind", holder.kind.rawValue)
        json.field("bytes", holder.bytes)
    }
}
