import WiberAuth
import WiberBase

/// A client of the scenario `accounts` that tries to exceed its account's limit on storage.
///
/// Its topic keeps only a few messages. The account grows only by their IDs and their dead entries.
final class Hoarder {
    /// The qualified name of its topic.
    static let topic = "\(name)/\(shortName)"

    private static let name = "hoarder"
    private static let shortName = "hoard"
    /// The account's `max_disk`, in bytes.
    private static let limit: UInt64 = 8 << 10

    private let client: SimClient
    private var random: RandomSource
    private var count = 0

    private static var accountName: AccountName { AccountName(name) ?? .global }

    static var user: User {
        User(name: name, proof: .password(Secret(Team.password)), account: accountName)
    }

    static var account: Account {
        var account = Account(accountName, hasJetStream: true)
        account.jetStream?.all.diskBytes = limit
        return account
    }

    static func topic(replicas: Int) -> TopicConfiguration {
        var topic = TopicConfiguration(TopicName(shortName, in: accountName), replicas: replicas)
        topic.dedupKey = .id
        topic.retention.maxMessages = 4
        return topic
    }

    /// The most that one replica's segments may take, in bytes.
    ///
    /// The account may need one and a half times its limit and eight times `slack`, and a topic may
    /// take three times what it needs.
    static func bound(_ slack: UInt64, _ world: World) -> UInt64 {
        let replicas = world.checker.id(named: topic).flatMap { world.checker.groups[$0]?.replicas }
        let needed = (limit + limit / 2 + 8 * slack) / UInt64(max(1, replicas?.count ?? 1))
        return 3 * needed + 2 * slack
    }

    /// Records the payloads, which the checks at the end compare with the replicas.
    static func committed(_ chunk: Chunk, _ world: World) {
        let record = world.history.topic(topic)
        chunk.forEachMessage { message in
            record.texts[message.sequence.rawValue] = Array(message.body.payload)
            record.last = message.sequence.rawValue
            return true
        }
    }

    init(seed: UInt64) {
        random = RandomSource(seed: seed)
        client = SimClient(name: "h1", seed: seed &+ 1)
        client.ignoresReplies = true
    }

    func act(_ world: World) {
        guard client.link != nil else {
            client.reconnect(world)
            return client.send("AUTH \(Self.name) \(Team.password)\r\n", world)
        }
        guard !random.chance(perMille: 40) else { return client.disconnect(world) }
        var lines = ""
        for _ in 0..<12 {
            count += 1
            lines += "PUBID \(Self.shortName) h\(count) \(String(repeating: "x", count: 40))\r\n"
        }
        client.send(lines, world)
    }
}
