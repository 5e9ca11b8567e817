import WiberBase

/// The clients of the application port, and the checks at the end of a run.
final class AppWorkload {
    private let checker = AppChecker()
    private var random: RandomSource
    private var followers: [AppFollower] = []

    /// Starts the clients.
    init(in world: World) {
        random = RandomSource(seed: world.random.next())
        for number in 1...3 {
            let proxy = AppProxy(name: "p\(number)", checker, seed: random.next())
            keep(every: 60_000_000, world) { if !$0.areFaultsOver { proxy.act($0) } }
        }
        for team in AppChecker.teams {
            for key in [nil, nil, nil] + AppChecker.keys.prefix(2).map(Optional.some) {
                let name = "e\(followers.count + 1)"
                let follower = AppFollower(
                    name: name,
                    of: team,
                    key: key,
                    checker,
                    seed: random.next()
                )
                followers.append(follower)
                keep(every: 200_000_000, world, follower.act)
            }
            keepConsumer(of: team, world)
        }
        guard world.settings.scenario.hasDevices else { return }
        let dashboard = AppFollower(
            name: "dashboard",
            of: nil,
            key: nil,
            checker,
            seed: random.next()
        )
        followers.append(dashboard)
        keep(every: 200_000_000, world, dashboard.act)
        keep(every: 400_000_000, world, AppSensor(seed: random.next()).act)
    }

    private func keep(every span: UInt64, _ world: World, _ act: @escaping World.Action) {
        world.after(random.draw(1_000_000...span)) { [self] world in
            act(world)
            keep(every: span, world, act)
        }
    }

    /// Creates the consumer, for which the application port has no route.
    private func keepConsumer(of team: Team, _ world: World) {
        let session = NATSSession(name: "admin", of: team, seed: random.next())
        let (topic, name) = (Team.main, AppChecker.consumer)
        let settings = #""durable_name":"\#(name)","ack_policy":"explicit","ack_wait":2000000000"#
        let request = Array(#"{"stream_name":"\#(topic)","config":{\#(settings)}}"#.utf8)
        var exists = false
        keep(every: 1_000_000_000, world) { world in
            guard !exists else { return }
            guard session.isOpen else { return session.connect(world) }
            session.request("$JS.API.CONSUMER.CREATE.\(topic).\(name)", request, world) {
                reply,
                _ in
                exists = exists || !reply.isRefusal
            }
        }
    }

    /// Checks that every node serves requests, that every stream reaches its topic's end, and that
    /// no refused message is stored.
    func finish(_ world: World) {
        let visitor = AppProxy(name: "p0", checker, seed: random.next())
        for machine in world.members {
            world.checker.require(
                visitor.isServed(by: machine, world),
                "request liveness",
                "\(machine.name) confirms no acknowledgement after a publish and a pull"
            )
        }
        var behind: AppFollower? { followers.first { !checker.isCurrent($0, world) } }
        _ = world.run(within: 4 * Simulation.recoveryTimeout) { behind == nil }
        world.checker.require(
            behind == nil,
            "event liveness",
            "\(behind?.name ?? "") waits at \(behind?.position ?? 0), before the end of its topic"
        )
        checker.finish(world)
    }
}
