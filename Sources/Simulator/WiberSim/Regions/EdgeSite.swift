import WiberBase

/// The second cluster of the scenario `regions`, with its faults, and the clients of both clusters.
final class EdgeSite {
    private let link: WideLink
    private let checker: RegionChecker
    private var random: RandomSource
    private var edge: World
    private let drill: StandbyDrill
    private var tenants: [NATSTenant] = []
    /// The clients of earlier installations, which still get the bytes that were on their way.
    private var formerClients: [AnyObject] = []
    private var publishers: (hub: NATSSession, edge: NATSSession)
    /// Whether the interest topic has a consumer, without which it would discard its messages.
    private var hasInterest = false

    private static let second: UInt64 = 1_000_000_000

    /// Starts the cluster, the clients and the faults.
    init(beside hub: World) {
        (link, checker) = (WideLink(hub), hub.checker.regions)
        random = RandomSource(seed: hub.random.next())
        edge = Self.install(beside: hub, behindBy: 0, &random)
        publishers = (
            NATSSession(name: "h", seed: random.next()), NATSSession(name: "e", seed: random.next())
        )
        drill = StandbyDrill(hub, edge, seed: random.next())
        connect()
        publishLater(hub)
        disturbLater(hub)
    }

    private static func install(
        beside hub: World,
        behindBy lag: UInt64,
        _ random: inout RandomSource
    ) -> World {
        var settings = Settings(seed: hub.settings.seed, nodes: hub.settings.seed % 3 == 0 ? 3 : 1)
        (settings.scenario, settings.region) = (.regions, .edge)
        settings.clock.offsets = settings.clock.offsets.map { _ in -Int64(lag) }
        let edge = World(settings)
        edge.random = RandomSource(seed: random.next())
        edge.follow(hub, as: "edge")
        return edge
    }

    private func connect() {
        (link.edge, edge.wideLink, hasInterest) = (edge, link, false)
        for index in edge.machines.indices { edge.start(index) }
        // Only one client subscribes to all subjects, because more would fill a slow link.
        tenants = Region.linkedTeams.map {
            NATSTenant($0 == .b ? 3 : 4, of: $0, seed: random.next(), edge)
        }
    }

    // MARK: Clients

    private func publishLater(_ hub: World) {
        hub.after(random.draw(20_000_000...300_000_000)) { [self] hub in
            guard !hub.areFaultsOver else { return heal() }
            edge.after(0) { [self] edge in
                guard edge === self.edge else { return }
                random.pick(tenants)?.act(edge)
                publishOnEdge()
            }
            if !publishers.hub.isOpen { publishers.hub.connect(hub) }
            if random.chance(perMille: 300) {
                publish(to: RegionChecker.prices, publishers.hub, hub)
            }
            publishLater(hub)
        }
    }

    private func publishOnEdge() {
        let session = publishers.edge
        guard session.isOpen else { return session.connect(edge) }
        let origins = RegionChecker.origins.filter { $0.region == .edge } + [RegionChecker.readings]
        guard let origin = random.pick(origins) else { return }
        guard origin.retention == .interest, !hasInterest else {
            return publish(to: origin, session, edge)
        }
        session.request("$JS.API.CONSUMER.NAMES.\(origin.name)", [], edge) { [self] reply, world in
            if world === edge, reply.number("total") ?? 0 > 0 { hasInterest = true }
        }
    }

    /// Publishes a few messages, and now and then more than the window of a consumer.
    private func publish(to origin: RegionChecker.Origin, _ session: NATSSession, _ world: World) {
        let isBurst = random.chance(perMille: 15)
        for _ in 0..<(isBurst ? 40 : random.draw(1...3)) {
            let padding = String(repeating: "x", count: isBurst ? 2_000 : random.index(below: 40))
            let text = checker.label(origin) + "\(random.draw(0...999_999))\(padding)"
            session.publish("\(origin.name).\(random.index(below: 2))", Array(text.utf8), world)
        }
    }

    // MARK: Faults

    private func disturbLater(_ hub: World) {
        hub.after(random.draw(Self.second...5 * Self.second)) { [self] hub in
            guard !hub.areFaultsOver else { return }
            disturb(hub)
            disturbLater(hub)
        }
    }

    private func disturb(_ hub: World) {
        let (index, length) = (
            random.index(below: edge.machines.count), random.draw(1...3 * Self.second)
        )
        switch random.draw(0...9) {
        case 0...3: link.interrupt(random.chance(perMille: 500) ? .cut : .silent, for: length)
        case 4: link.rate = random.chance(perMille: 300) ? nil : random.pick([30_000, 300_000])
        case 5: edge.kill(index)
        case 6: edge.cutPower(index)
        case 7:
            edge.pause(index)
            edge.after(length) { $0.resume(index) }
        default: if random.chance(perMille: 600) { reinstall(hub) }
        }
    }

    /// Replaces the edge with an empty one, whose clock is often behind.
    private func reinstall(_ hub: World) {
        hub.statistics.regions.reinstallations += 1
        hub.trace.record("reinstalled", node: "edge", [], hub.now)
        for machine in edge.machines {
            machine.isGone = true
            edge.kill(machine.index)
        }
        checker.reinstall()
        checker.standby.didReplacePrimary()
        formerClients += tenants as [AnyObject] + [publishers.edge]
        let lag = (random.pick([0, 20, 3_600] as [UInt64]) ?? 0) * Self.second
        edge = Self.install(beside: hub, behindBy: lag, &random)
        publishers.edge = NATSSession(name: "e", seed: random.next())
        connect()
        // The edge stores messages before the hub can reach it.
        link.condition = .cut
        hub.after(random.draw(0...4 * Self.second)) { [self] _ in link.condition = .up }
    }

    private func heal() { (link.condition, link.rate) = (.up, nil) }

    // MARK: The end of a run

    /// Checks that the copies become complete or say why not, and that a leaf can acknowledge.
    func finish(_ hub: World) {
        guard hub.checker.violation == nil else { return }
        _ = hub.run(within: 4 * Simulation.recoveryTimeout) { checker.unfinished == nil }
        let problem = checker.unfinished
        hub.checker.require(problem == nil, "copies between clusters", problem ?? "")
        for mirror in checker.strandedMirrors {
            let info = ask("$JS.API.STREAM.INFO.\(mirror)", "", publishers.hub, hub) {
                $0.number("err_code") == 10_029 && $0.number("lag") ?? 0 > 0
            }
            hub.checker.require(info != nil, "copies between clusters", "\(mirror) hides its error")
        }
        let names = ask(
            "$JS.API.CONSUMER.NAMES.\(RegionChecker.audit.name)",
            "",
            publishers.edge,
            edge
        )
        hub.checker.require(
            names?.number("total") == 0,
            "copies between clusters",
            "a standby has a consumer"
        )
        drill.finish { subject, payload, session in
            ask(subject, payload, session, hub)
        }
        checkAcknowledgement(hub)
    }

    /// Lets a worker on the edge take a job, and acknowledge it after all nodes of the hub restart.
    private func checkAcknowledgement(_ hub: World) {
        let (topic, worker) = (RegionChecker.tasks.name, publishers.edge)
        let settings = #""durable_name":"w","ack_policy":"explicit","ack_wait":5000000000"#
        let create = #"{"stream_name":"\#(topic)","config":{\#(settings)}}"#
        _ = ask("$JS.API.CONSUMER.CREATE.\(topic).w", create, publishers.hub, hub)
        _ = ask("\(topic).0", checker.label(RegionChecker.tasks), publishers.hub, hub)
        var subject: String?
        for _ in 0..<20 where subject == nil && hub.checker.violation == nil {
            if !worker.isOpen { worker.connect(edge) }
            let inbox = worker.newSubject()
            worker.subscribe(inbox, edge) { message, _ in subject = subject ?? message.reply }
            let pull = Array(#"{"batch":1,"expires":1000000000}"#.utf8)
            worker.publish("$JS.hub.API.CONSUMER.MSG.NEXT.\(topic).w", pull, reply: inbox, edge)
            hub.run(until: hub.now + 2 * Self.second)
        }
        // This response shows only committed state.
        _ = ask("$JS.API.CONSUMER.INFO.\(topic).w", "", publishers.hub, hub)
        for index in hub.machines.indices { hub.kill(index) }
        let confirmation = subject.flatMap { ask($0, "+ACK", worker, edge) }
        let text = subject == nil ? "gets no job" : "cannot acknowledge after a restart of the hub"
        hub.checker.require(confirmation != nil, "leaf acknowledgements", "a worker \(text)")
    }

    /// Repeats a request until it gets a wanted response, or returns `nil` after a minute.
    private func ask(
        _ subject: String,
        _ payload: String,
        _ session: NATSSession,
        _ world: World,
        isWanted: @escaping (NATSSession.Message) -> Bool = { !$0.isRefusal }
    ) -> NATSSession.Message? {
        let hub = world.leading ?? world
        var response: NATSSession.Message?
        for _ in 0..<30 where response == nil && hub.checker.violation == nil {
            if !session.isOpen { session.connect(world) }
            session.request(subject, Array(payload.utf8), world) { message, _ in
                if isWanted(message) { response = message }
            }
            _ = hub.run(within: 2 * Self.second) { response != nil }
        }
        return response
    }
}
