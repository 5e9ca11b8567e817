import WiberBase

/// A browser that follows a topic as Server-Sent Events, and resumes on any node.
final class AppFollower {
    /// The account; `nil` for a browser that follows the readings of the MQTT devices.
    let team: Team?
    /// The only key that it asks for; `nil` for all.
    let key: String?
    /// The first sequence that the stream has not passed.
    var position: UInt64 = 1

    private let connection: AppConnection
    private let checker: AppChecker
    private var random: RandomSource
    private var lastID: String?
    private var awayUntil: UInt64 = 0

    init(name: String, of team: Team?, key: String?, _ checker: AppChecker, seed: UInt64) {
        (self.team, self.key, self.checker) = (team, key, checker)
        random = RandomSource(seed: seed)
        connection = AppConnection(name: name, seed: seed &+ 1)
    }

    var name: String { connection.client.name }
    private var topic: String { team == nil ? MQTTChecker.Channel.readings.rawValue : Team.main }

    func act(_ world: World) {
        if connection.isBusy {
            // A stream that is alive has a heartbeat every 15 to 19 seconds.
            let isSilent = world.now - connection.lastActive > 20_000_000_000
            guard isSilent || !world.areFaultsOver && random.chance(perMille: 30) else { return }
            awayUntil = isSilent ? 0 : world.now + random.draw(0...3_000_000_000)
            return connection.client.disconnect(world)
        }
        guard awayUntil <= world.now else { return }
        let filter = key.map { "&subject=\(topic).\($0)" } ?? ""
        let fields = lastID.map { ["Last-Event-ID: \($0)"] } ?? []
        connection.send(
            "GET /v1/topics/\(topic)/events?from=1\(filter)",
            as: team,
            fields: fields,
            world
        ) {
            [unowned self] response, world in
            if response.status == 200 { read(response.body, world) }
        }
    }

    private func read(_ chunk: [UInt8], _ world: World) {
        var (event, id): (String, String?) = ("message", nil)
        for line in chunk.split(separator: 10) {
            let value = line.drop { $0 != 0x20 }.dropFirst()
            if line.starts(with: "event: ".utf8) { event = String(decoding: value, as: UTF8.self) }
            if line.starts(with: "id: ".utf8) { id = String(decoding: value, as: UTF8.self) }
            guard line.starts(with: "data: ".utf8) else { continue }
            let sequence = id?.split(separator: "-").last.flatMap { UInt64($0) }
            checker.received(event, Array(value), through: sequence, by: self, world)
            (event, lastID, id) = ("message", id ?? lastID, nil)
        }
    }
}
