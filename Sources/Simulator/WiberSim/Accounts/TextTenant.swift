import WiberBase

/// A text-protocol client of the scenario `accounts`.
final class TextTenant {
    private enum Action: CaseIterable { case publish, publishOrigin, history, statistics, topics }

    private typealias Handler = (ArraySlice<UInt8>, World) -> Void

    private let team: Team
    private let client: SimClient
    private let checker: IsolationChecker
    private var random: RandomSource
    private var input: [UInt8] = []
    /// The handlers of the replies that are `OK`, oldest request first.
    private var pending = RingBuffer<Handler>()

    init(of team: Team, seed: UInt64, _ world: World) {
        (self.team, checker) = (team, world.checker.isolation)
        random = RandomSource(seed: seed)
        client = SimClient(name: "x\(team.rawValue)", seed: seed &+ 1)
        (client.tenant, client.team) = (self, team)
    }

    func act(_ world: World) {
        guard client.link != nil else { return connect(world) }
        guard !random.chance(perMille: 40) else { return client.disconnect(world) }
        let topic = random.pick(Team.topicNames) ?? Team.main
        switch random.pick(Action.allCases) ?? .publish {
        case .publish: publish(to: Team.main, sharedBy: nil, world)
        case .publishOrigin: publish(to: Team.origin, sharedBy: team == .b ? .mirror : nil, world)
        case .history:
            ask("HISTORY \(topic) - 5", world) { [unowned self] line, world in
                HistoryLine.forEachMessage(in: line) { sequence, data in
                    checker.read(
                        Array(data),
                        at: sequence,
                        of: topic,
                        by: team,
                        on: .history,
                        world
                    )
                }
            }
        case .statistics:
            ask("STATS \(topic)", world) { [unowned self] line, world in
                let count = jsonField("messages", in: Array(line)).flatMap { Int($0) }
                let limit = checker.messageCount(of: topic, in: team, world)
                checker.count(count, of: "messages in \(topic)", atMost: limit, by: team, world)
            }
        case .topics:
            ask("TOPICS", world) { [unowned self] line, world in
                let fields = line.split(separator: UInt8(ascii: ","))
                let count = fields.count { $0.starts(with: #""last_sequence":"#.utf8) }
                checker.count(
                    count,
                    of: "topics",
                    atMost: checker.topicCount(of: team),
                    by: team,
                    world
                )
            }
        }
    }

    private func connect(_ world: World) {
        (input, pending) = ([], RingBuffer())
        checker.usage(of: team).connections += 1
        client.reconnect(world)
        for line in [
            "AUTH \(team.user) \(Team.password)", "SUB \(Team.main)", "SUB \(Team.mirror)",
        ] {
            ask(line, world) { _, _ in }
        }
    }

    private func publish(to topic: String, sharedBy grant: Grant?, _ world: World) {
        let mark = checker.mark(of: team, sharedBy: grant, world)
        // A publish to a subject does not create a topic.
        ask("PUB \(topic).text \(mark)", world) { [unowned self] line, world in
            var rest = line.dropFirst("OK ".utf8.count)
            checker.read(
                Array(mark.utf8),
                at: UInt64(rest.takeWord()),
                of: topic,
                by: team,
                on: .acknowledgement,
                world
            )
        }
    }

    private func ask(_ line: String, _ world: World, then: @escaping Handler) {
        pending.append(then)
        client.send(line + "\r\n", world)
    }

    func receive(_ bytes: [UInt8], _ world: World) {
        input += bytes
        var start = 0
        while let end = input[start...].position(of: UInt8(ascii: "\n")) {
            handle(input[start..<max(start, end - 1)], world)
            start = end + 1
        }
        input.removeFirst(start)
    }

    private func handle(_ line: ArraySlice<UInt8>, _ world: World) {
        var rest = line
        switch rest.takeWord() {
        case "MSG":
            let (topic, sequence, _) = (rest.takeWord(), UInt64(rest.takeWord()), rest.takeWord())
            checker.read(
                Array(rest),
                at: sequence,
                of: topic,
                by: team,
                on: .textSubscription,
                world
            )
        case "OK": pending.popFirst()?(line, world)
        case "ERR": pending.popFirst()
        case _: break
        }
    }
}
