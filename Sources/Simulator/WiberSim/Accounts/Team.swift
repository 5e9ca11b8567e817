import WiberBase

/// An account of the scenario `accounts`.
///
/// The first three have topics with the same names and subjects. `d` has none, so every count that
/// it sees must be zero.
enum Team: String, CaseIterable {
    case a, b, c, d

    /// The start of every account's name, and of every mark.
    static let prefix = "team_"
    static let password = "pw"

    /// The topic with consumers and imported events, whose name the global account uses too.
    static let main = "ids"
    /// The topic that ``Grant/mirror`` exports.
    static let origin = "shared"
    /// A mirror of the imported ``origin``, which must stay empty without the import.
    static let mirror = "copy"
    /// The prefix under which each account looks for the API of the mirror's origin.
    static let mirrorAPI = "b.API"
    static let topicNames = [main, origin, mirror]

    /// Finds the account of a qualified topic name.
    init?(owning topic: String) {
        guard topic.hasPrefix(Self.prefix) else { return nil }
        self.init(rawValue: String(topic.dropFirst(Self.prefix.count).prefix(1)))
    }

    var name: String { Self.prefix + rawValue }
    var user: String { "\(name)_user" }
    var hasTopics: Bool { self != .d }

    var account: AccountName {
        guard let account = AccountName(name) else { preconditionFailure("the name is valid") }
        return account
    }

    /// The configured topics of all accounts.
    static func topics(replicas: Int) -> [TopicConfiguration] {
        allCases.filter(\.hasTopics).flatMap { team in
            topicNames.map { team.topic(named: $0, replicas: replicas) }
        }
    }

    private func topic(named name: String, replicas: Int) -> TopicConfiguration {
        var topic = TopicConfiguration(TopicName(name, in: account), replicas: replicas)
        topic.stream.allowsDirectGet = true
        if name == Self.main {
            topic.dedupKey = .id
            topic.subjects.append("from_a.>")
        } else if name == Self.mirror {
            var origin = TopicConfiguration.Origin(name: ByteString(Self.origin))
            origin.importPrefix = ByteString(Self.mirrorAPI)
            (topic.subjects, topic.dedupWindow, topic.stream.copying.mirror) = ([], 0, origin)
        }
        return topic
    }
}

/// An export with its import, which reloads add and withdraw.
enum Grant: String, CaseIterable {
    /// The stream `events.>` of `a`, which is `from_a.events.>` in `b`.
    case events
    /// The service `svc.*` of `a`, which is `remote.svc.*` in `c`.
    case service
    /// The consumers of the topic `shared` of `b`, through which `c` mirrors it.
    case mirror

    var exporter: Team { self == .mirror ? .b : .a }
    var importer: Team { self == .events ? .b : .c }
}
