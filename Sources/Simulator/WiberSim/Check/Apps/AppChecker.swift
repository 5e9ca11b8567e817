import WiberBase

/// Checks the promises of the application port (docs/design/protocols.md#event-streams).
///
/// Each topic keeps only the newest messages of each key, which is the last byte of a payload. The
/// committed log therefore tells which messages may have been deleted.
final class AppChecker {
    static let teams: [Team] = [.a, .b]
    static let keys = ["x", "y", "z", "z", "z"]
    static let consumer = "worker"
    private static let keptPerKey = 6
    private static let check = "event stream"

    /// The publishes whose response has promised that they were not stored.
    private var refused: [(team: Team, payload: [UInt8])] = []
    /// The true time at which each acknowledgement was confirmed.
    private var confirmed: [Team: [UInt64: UInt64]] = [:]

    static func topics(replicas: Int) -> [TopicConfiguration] {
        teams.map { team in
            var topic = TopicConfiguration(
                TopicName(Team.main, in: team.account),
                replicas: replicas
            )
            (topic.dedupKey, topic.retention.maxPerSubject) = (.id, UInt64(keptPerKey))
            return topic
        }
    }

    /// Records the deletions of a committed chunk, which only the limit per subject may cause.
    static func checkRemovals(_ chunk: Chunk, in topic: String, _ world: World) {
        let problem = world.history.counted(topic, chunk, limit: UInt64(keptPerKey))
        world.checker.require(problem == nil, "statistics", problem ?? "")
    }

    private func log(of team: Team?, _ world: World) -> [UInt64: [UInt8]] {
        let topic = team.map { "\($0.name)/\(Team.main)" } ?? MQTTChecker.Channel.readings.rawValue
        return world.history.topics[topic]?.texts ?? [:]
    }

    // MARK: Requests

    func answered(
        _ payload: String,
        of team: Team,
        status: Int,
        at sequence: UInt64?,
        _ world: World
    ) {
        let bytes = Array(payload.utf8)
        if status == 200 {
            world.checker.isolation.read(
                bytes,
                at: sequence,
                of: Team.main,
                by: team,
                on: .acknowledgement,
                world
            )
        } else if status != 504 {
            refused.append((team, bytes))
        }
    }

    func pulled(
        _ payload: [UInt8],
        at sequence: UInt64,
        by team: Team,
        askedAt: UInt64,
        _ world: World
    ) {
        world.checker.isolation.read(
            payload,
            at: sequence,
            of: Team.main,
            by: team,
            on: .pull,
            world
        )
        world.statistics.deliveries += 1
        world.checker.require(
            confirmed[team]?[sequence] ?? .max >= askedAt,
            "confirmed receipt",
            "\(team.name) got message \(sequence) again after its acknowledgement was confirmed"
        )
    }

    func acknowledged(_ sequence: UInt64, by team: Team, _ world: World) {
        world.statistics.confirmedAcks += 1
        confirmed[team, default: [:]][sequence] = confirmed[team]?[sequence] ?? world.now
    }

    func finish(_ world: World) {
        let stored = Set(Self.teams.flatMap { log(of: $0, world).values })
        for (team, payload) in refused {
            world.checker.require(
                !stored.contains(payload),
                "refused request",
                "\(team.name) has stored \(String(decoding: payload, as: UTF8.self)) after a refusal"
            )
        }
    }

    // MARK: Events

    /// Checks an event whose ID, if it has one, ends with the sequence `last`.
    func received(
        _ event: String,
        _ data: [UInt8],
        through last: UInt64?,
        by follower: AppFollower,
        _ world: World
    ) {
        let log = log(of: follower.team, world)
        func require(_ holds: Bool, _ text: @autoclosure () -> String) {
            world.checker.require(
                holds,
                Self.check,
                "\(follower.name) at \(follower.position): \(text())"
            )
        }
        require(event != "reset", "the topic was not created again")
        guard let last else { return require(event == "end", "the event \(event) has no ID") }
        let isMessage = event == "message"
        require(last + (isMessage ? 0 : 1) >= follower.position, "the stream went back to \(last)")
        guard last >= follower.position else { return }
        var passed = follower.position..<(isMessage ? last : last + 1)
        if event == "gap" {
            require(follower.team != nil, "the readings have a gap, although none is deleted")
            world.statistics.features.gaps += 1
            let first = jsonField("from", in: data).flatMap { UInt64($0) } ?? 0
            let count = jsonField("deleted", in: data).flatMap { Int($0) } ?? 0
            require(passed.contains(first), "a gap starts at \(first)")
            let range = first..<max(first, last + 1)
            let missed = range.filter { wants(log[$0], follower) }
            let kept = missed.first { !mayBeDeleted($0, in: log) }
            require(kept == nil, "a gap hides message \(kept ?? 0), which still exists")
            let most = range.count { mayBeDeleted($0, in: log) }
            require(
                count >= max(1, missed.count) && count <= most,
                "a gap counts \(count) messages"
            )
            passed = passed.clamped(to: 0..<first)
        }
        let skipped = passed.first { log[$0] == nil || wants(log[$0], follower) }
        require(skipped == nil, "the stream has passed message \(skipped ?? 0) without a word")
        follower.position = last + 1
        guard isMessage else { return }
        world.statistics.features.events += 1
        if follower.team == nil { world.statistics.mqtt.events += 1 }
        let payload = Array((jsonField("data", in: data) ?? "").utf8)
        require(
            log[last] == payload && wants(payload, follower),
            "message \(last) is not the one asked for"
        )
    }

    /// Whether a stream has passed every message that it wants.
    func isCurrent(_ follower: AppFollower, _ world: World) -> Bool {
        let log = log(of: follower.team, world)
        return !(follower.position...).prefix { log[$0] != nil }.contains {
            wants(log[$0], follower)
        }
    }

    private func wants(_ payload: [UInt8]?, _ follower: AppFollower) -> Bool {
        follower.key.map { payload?.last == $0.utf8.last } ?? true
    }

    private func mayBeDeleted(_ sequence: UInt64, in log: [UInt64: [UInt8]]) -> Bool {
        var (next, newer) = (sequence + 1, 0)
        while newer < Self.keptPerKey, let payload = log[next] {
            if payload.last == log[sequence]?.last { newer += 1 }
            next += 1
        }
        return newer == Self.keptPerKey
    }
}
