import WiberBase

/// A reverse proxy, which sends the publishes and the pulls of all accounts on one connection.
final class AppProxy {
    private let connection: AppConnection
    private let checker: AppChecker
    private var random: RandomSource
    /// The deliveries that are not acknowledged yet, possibly from another node.
    private var held: [(team: Team, receipt: String, sequence: UInt64)] = []
    private var confirmedCount = 0

    init(name: String, _ checker: AppChecker, seed: UInt64) {
        (self.checker, random) = (checker, RandomSource(seed: seed))
        connection = AppConnection(name: name, seed: seed &+ 1)
    }

    func act(_ world: World) {
        guard !connection.isBusy else {
            if world.now - connection.lastActive > 4_000_000_000 {
                connection.client.disconnect(world)
            }
            return
        }
        let team = random.pick(AppChecker.teams) ?? .a
        switch random.draw(0...99) {
        case 0..<2: connection.client.disconnect(world)
        case 2..<12: pull(as: team, world)
        case 12..<30 where !held.isEmpty:
            acknowledge(world, verbs: ["ack", "ack", "ack", "extend", "retry"])
        default: publish(as: team, world)
        }
    }

    /// Returns whether a node publishes, delivers and acknowledges, once the faults are over.
    func isServed(by machine: Machine, _ world: World) -> Bool {
        let team = random.pick(AppChecker.teams) ?? .a
        let (before, end) = (confirmedCount, world.now + 2 * Simulation.recoveryTimeout)
        // Time stands still after a violation.
        while confirmedCount == before, world.now < end, world.checker.violation == nil {
            connection.client.disconnect(world)
            connection.client.connect(world, to: machine.index)
            held = []
            for step in [publish, pull, { self.acknowledge($1, verbs: ["ack"]) }] {
                guard connection.client.link != nil else { break }
                step(team, world)
                _ = world.run(within: 4_000_000_000) { !connection.isBusy }
                if connection.isBusy { break }
            }
            _ = world.run(within: 100_000_000) { false }
        }
        return confirmedCount > before
    }

    private func publish(as team: Team, _ world: World) {
        let key = random.pick(AppChecker.keys) ?? ""
        let payload = world.checker.isolation.mark(of: team, world) + key
        let fields = ["Idempotency-Key: \(payload)"]
        connection.send(
            "POST /v1/publish/\(Team.main).\(key)",
            as: team,
            fields: fields,
            body: payload,
            world
        ) {
            [checker] response, world in
            let sequence = jsonField("sequence", in: response.body).flatMap { UInt64($0) }
            checker.answered(payload, of: team, status: response.status, at: sequence, world)
        }
    }

    private func pull(as team: Team, _ world: World) {
        let (path, sent) = (
            "/v1/topics/\(Team.main)/consumers/\(AppChecker.consumer)/next", world.now
        )
        connection.send("POST \(path)?wait=200ms", as: team, world) {
            [unowned self] response, world in
            guard response.status == 200, let receipt = response["Wiber-Receipt"],
                let sequence = response["Wiber-Sequence"].flatMap({ UInt64($0) })
            else { return }
            checker.pulled(response.body, at: sequence, by: team, askedAt: sent, world)
            held.append((team, receipt, sequence))
        }
    }

    private func acknowledge(_ world: World, verbs: [String]) {
        guard !held.isEmpty, let verb = random.pick(verbs) else { return }
        let (team, receipt, sequence) = held.removeFirst()
        connection.send("POST /v1/receipts/\(receipt)/\(verb)", as: team, world) {
            [unowned self] response, world in
            if verb == "ack", response.status == 204 {
                confirmedCount += 1
                checker.acknowledged(sequence, by: team, world)
            }
        }
    }
}
