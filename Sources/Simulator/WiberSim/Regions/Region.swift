import WiberAuth
import WiberBase
import WiberShardContext

/// One of the two clusters in the scenario `regions`, with its settings.
///
/// The edge is a leaf node of the hub, in the global account and in those of the teams. The hub
/// also knows the edge as the remote `store`, and is the standby of its account `vault`.
enum Region: String {
    case hub, edge

    static let remote: ByteString = "store"
    /// The account of the hub that imports the edge's consumers, but not its `STREAM.INFO`.
    static let depot = AccountName("depot") ?? .global
    /// The teams whose accounts have a leaf node connection.
    static let linkedTeams: [Team] = [.a, .b, .c]

    func adjust(_ configuration: inout NodeConfiguration) {
        (configuration.cluster, configuration.jetStream.domain) = (rawValue, rawValue)
        var leaves = LeafSettings()
        if self == .hub {
            var primary = RemoteRoute(name: StandbyDrill.remote)
            primary.account = StandbyChecker.account
            (leaves.port, leaves.advertisesNodes) = (LeafSettings.defaultPort, false)
            configuration.jetStream.remotes = [RemoteRoute(name: Self.remote), primary]
        } else {
            leaves.remotes = ([nil] + Self.linkedTeams).map(Self.hub(for:))
        }
        configuration.leaves = leaves
    }

    /// The wide link chooses the hub's node.
    private static func hub(for team: Team?) -> LeafSettings.Remote {
        var url = LeafSettings.URL(HostPort(host: "hub", port: LeafSettings.defaultPort))
        if let team {
            (url.login.user, url.login.password) = (ByteString(team.user), Secret(Team.password))
        }
        var remote = LeafSettings.Remote(urls: [url])
        remote.account = team?.account ?? .global
        return remote
    }

    /// The accounts besides those of the teams.
    var accounts: [Account] {
        let vault = Account(StandbyChecker.account, hasJetStream: true)
        guard self == .hub else { return [vault] }
        var (global, depot) = (
            Account(.global, hasJetStream: true), Account(Self.depot, hasJetStream: true)
        )
        depot.imports = [
            Import(.service, "$JS.edge.API.CONSUMER.>", from: .global, as: "far.CONSUMER.>"),
            Import(.service, "$JS.FC.>", from: .global, as: "$JS.FC.>"),
            Import(.stream, "up.>", from: .global, as: "up.>"),
        ]
        global.exports = depot.imports.map { rule in
            var export = Export(rule.kind, rule.subject)
            export.importers = [Self.depot]
            return export
        }
        return [global, depot, vault]
    }

    /// The origins and the copies in this cluster.
    func topics(seed: UInt64, replicas: Int) -> [TopicConfiguration] {
        let origins = RegionChecker.origins.filter { $0.region == self }.map { origin in
            var topic = TopicConfiguration(name: origin.name, replicas: replicas)
            (topic.dedupWindow, topic.stream.retentionPolicy) = (0, origin.retention)
            topic.stream.allowsDirectGet = seed.isMultiple(of: 2)
            return topic
        }
        let feeds = RegionChecker.plan.filter { $0.origin.region != self }
        let copies = Set(feeds.map(\.copy)).sorted().map { name in
            let own = feeds.filter { $0.copy == name }
            let qualified = TopicName(qualified: ByteString(name), default: .global)
            var topic = TopicConfiguration(qualified, replicas: replicas)
            (topic.subjects, topic.dedupWindow) = ([], 0)
            if RegionChecker.isMirror(name) {
                topic.stream.copying.mirror = own.first?.settings
            } else {
                topic.stream.copying.sources = own.map(\.settings)
            }
            return topic
        }
        return origins + copies
    }
}
