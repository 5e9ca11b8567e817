import WiberBase

/// The clients and the reloads of the scenario `accounts`, and the checks at the end of its runs.
final class TenantWorkload {
    private let sharing: SharingPlan
    private var random: RandomSource
    private var natsClients: [NATSTenant] = []
    private var textClients: [TextTenant] = []
    /// Whether the clients work although the faults are over.
    private var isResumed = false

    /// Starts the clients and the reloads.
    init(_ sharing: SharingPlan, in world: World) {
        self.sharing = sharing
        random = RandomSource(seed: world.random.next())
        for team in Team.allCases {
            for number in 1...2 {
                natsClients.append(NATSTenant(number, of: team, seed: random.next(), world))
            }
            textClients.append(TextTenant(of: team, seed: random.next(), world))
        }
        for client in natsClients { keep(client.act, world) }
        for client in textClients { keep(client.act, world) }
        if sharing.hasHoarder { keep(Hoarder(seed: random.next()).act, world) }
        reloadLater(world)
    }

    private func keep(_ act: @escaping World.Action, _ world: World) {
        world.after(random.draw(1_000_000...400_000_000)) { [self] world in
            if !world.areFaultsOver || isResumed { act(world) }
            keep(act, world)
        }
    }

    private func reloadLater(_ world: World) {
        world.after(SharingPlan.reloadSpan + random.draw(0...4_000_000_000)) { [self] world in
            guard !world.areFaultsOver, let grant = random.pick(Grant.allCases) else { return }
            let withdrawn: SharingPlan.State =
                random.chance(perMille: 500) ? .notExported : .notImported
            sharing.set([grant], to: sharing.isOpen(grant) ? withdrawn : .open, world)
            reloadLater(world)
        }
    }

    /// Checks that a converged cluster carries all permitted traffic, and then withdraws all grants.
    func finish(_ world: World) {
        world.run(until: world.now + SharingPlan.reloadSpan)
        guard world.checker.violation == nil else { return }
        let isolation = world.checker.isolation
        sharing.set(Grant.allCases, to: .open, world)
        world.run(until: world.now + SharingPlan.reloadSpan)
        isolation.awaitTraffic(world)
        isResumed = true
        // Each client needs several seconds to go through its actions.
        _ = world.run(within: 3 * Simulation.recoveryTimeout) { isolation.awaited.isEmpty }
        world.checker.require(
            isolation.awaited.isEmpty,
            "permitted traffic",
            "nothing has arrived for: \(isolation.awaited.joined(separator: ", "))"
        )
        sharing.set(Grant.allCases, to: .notExported, world)
        world.run(until: world.now + 4_000_000_000)
        isResumed = false
    }
}
