import WiberAuth
import WiberBase
import WiberJetStream
import WiberMeta
import WiberShardContext

/// A second cluster of one node, which copies the users of the scenario `users` over a failing link.
final class UserStandby {
    static var remote: RemoteRoute {
        var route = FailoverDrill.remote
        route.storedUsers = .copied(upTo: nil)
        return route
    }

    /// The permissions of the remote's user, because no wildcard grants the powers of a standby.
    static var permissions: Permissions {
        let subjects = [">", "$JS.API.STANDBY.CLOSE", "$JS.API.STANDBY.USERS"]
        let rules: [SubjectRule] = subjects.compactMap { SubjectRule($0) }
        return Permissions(publish: SubjectRules(allow: rules))
    }

    let cluster: World
    let link: WideLink
    private let session: NATSSession
    private let faultsUntil: UInt64

    /// Starts the cluster and its faults.
    init(beside primary: World, _ options: SimulationOptions) {
        var settings = Settings(seed: primary.settings.seed ^ 1 << 40, nodes: 1)
        settings.scenario = .users
        cluster = World(settings)
        link = WideLink(primary, delays: [500_000, 5_000_000, 40_000_000])
        session = StandbyDrill.session("operator", primary.random.next())
        faultsUntil = min(options.faultsUntil, FaultPlan.end)
        cluster.follow(primary, as: "standby")
        link.edge = cluster
        cluster.wideLink = link
        cluster.checker.users = primary.checker.users
        cluster.start(0)
        // With all faults, a single node would hardly ever run.
        let faults = FaultPlan(drawing: settings).faults.filter {
            $0.number.isMultiple(of: 4) && $0.at < options.faultsUntil
        }
        FaultInjector(world: cluster).schedule(FaultPlan(faults: faults))
    }

    /// Sometimes interrupts the link, and starts the standby unless it has started.
    func act(_ primary: World) {
        if primary.now < faultsUntil, primary.random.chance(perMille: 60) {
            let outage: WideLink.Condition = primary.random.chance(perMille: 500) ? .cut : .silent
            link.interrupt(outage, for: primary.random.draw(1_000_000...1_500_000_000))
        }
        guard cluster.checker.metadata.current.supervisor(of: StandbyChecker.account) == nil
        else { return }
        if !session.isOpen { session.connect(cluster) }
        let subject = "$JS.API.STREAM.CREATE.\(TopicConfiguration.supervisorName)"
        let settings = RoleRequest.supervisorSettings(following: Self.remote.name)
        session.request(subject, settings, cluster) { _, _ in }
    }

    /// Describes the first user that differs between the clusters.
    func difference(from primary: World) -> String? {
        let originals = primary.checker.metadata.current.users
        let copies = cluster.checker.metadata.current.users
        for user in originals.page(limit: .max)
        where copies[user.name]?.hasSameSettings(as: user) != true {
            return "the standby lacks the last change of \(user.name)"
        }
        return copies.count == originals.count ? nil : "the standby keeps a removed user"
    }
}
