import WiberBase

/// Checks that no message, name or count of one account reaches another without an export
/// (docs/design/accounts.md#isolated-accounts).
///
/// Clients put a mark such as `team_a_17_` into each payload, header and private name. The checker
/// scans all bytes that any client receives, and all stored messages. It does not use the nodes'
/// table of imports.
final class IsolationChecker {
    /// The ways on which an account's own traffic must arrive.
    enum Route: String, CaseIterable {
        case subscription, queueGroup, reply
        case acknowledgement, pull, push, directGet, messageGet, textSubscription, history

        var needsTopics: Bool { ![.subscription, .queueGroup, .reply].contains(self) }
    }

    /// The requests of one account, which bound the counts that it may see.
    final class Usage {
        var topics: Set<String> = []
        var consumers: Set<String> = []
        var connections = 0
        var requests = 0
        var publishes = 0
    }

    private struct Mark {
        let owner: Team
        /// The only grant through which it may leave its account.
        let grant: Grant?
        let createdAt: UInt64
    }

    private static let check = "account isolation"
    private static let prefix = Array(Team.prefix.utf8)

    private var marks: [Mark] = []
    /// For each withdrawn grant, the true time by which all nodes have been told.
    private var withdrawals: [Grant: UInt64] = [:]
    private var usages: [Team: Usage] = [:]
    /// The traffic that must still arrive, and the true time after which it must have been sent.
    private(set) var awaited: [String] = []
    private var awaitedSince: UInt64 = 0

    // MARK: Marks and grants

    /// Returns a new mark, which `grant` may carry to its other account.
    func mark(of owner: Team, sharedBy grant: Grant? = nil, _ world: World) -> String {
        marks.append(Mark(owner: owner, grant: grant, createdAt: world.now))
        return "\(owner.name)_\(marks.count - 1)_"
    }

    func open(_ grant: Grant) { withdrawals[grant] = nil }

    /// Forbids the grant to carry any mark that is made after `time`.
    func withdraw(_ grant: Grant, by time: UInt64) { withdrawals[grant] = time }

    func usage(of team: Team) -> Usage {
        let usage = usages[team] ?? Usage()
        usages[team] = usage
        return usage
    }

    // MARK: Scanning

    /// Scans the complete lines of a client's input.
    func received(_ bytes: [UInt8], by client: SimClient, _ world: World) {
        client.unscanned += bytes
        guard let end = client.unscanned.lastIndex(of: UInt8(ascii: "\n")) else { return }
        for mark in scan(client.unscanned[...end], for: client.team, "client \(client.name)", world)
        {
            (world.leading ?? world).statistics.importedMarks += 1
            guard let team = client.team, let grant = mark.grant, mark.createdAt >= awaitedSince
            else { continue }
            arrived("\(grant)", at: team)
        }
        client.unscanned.removeSubrange(...end)
    }

    /// Scans the messages of an account's topic, when the first node applies them.
    func committed(_ chunk: Chunk, in topic: String, of team: Team, _ world: World) {
        let record = world.history.topic(topic)
        chunk.forEachMessage { message in
            let (body, place) = (message.body, "message \(message.sequence) of \(topic)")
            let payload = Array(body.payload)
            (record.texts[message.sequence.rawValue], record.last) = (
                payload, message.sequence.rawValue
            )
            requireMark(in: payload, place, world)
            for case let part? in [body.subject, body.headers, body.payload] {
                _ = scan(Array(part)[...], for: team, place, world)
            }
            return true
        }
    }

    /// Checks that a payload has a mark, which those of the global account lack.
    func requireMark(in payload: [UInt8], _ place: String, _ world: World) {
        world.checker.require(
            payload.starts(with: Self.prefix),
            Self.check,
            "\(place) has '\(String(decoding: payload.prefix(40), as: UTF8.self))', which no account has sent"
        )
    }

    /// Checks all marks and account names in `bytes`, and returns the marks of other accounts.
    private func scan(
        _ bytes: ArraySlice<UInt8>,
        for reader: Team?,
        _ place: String,
        _ world: World
    ) -> [Mark] {
        var (rest, foreign) = (bytes, [Mark]())
        // The search is for the prefix's last byte, which is the rarest.
        while let end = rest.position(of: UInt8(ascii: "_")) {
            rest = rest[(end + 1)...]
            guard bytes[...end].suffix(Self.prefix.count).elementsEqual(Self.prefix),
                let owner = Team(rawValue: String(decoding: rest.prefix(1), as: UTF8.self)),
                owner != reader
            else { continue }
            let digits = rest.dropFirst(2).prefix { (48...57).contains($0) }
            let number = Int(String(decoding: digits, as: UTF8.self))
            let mark = number.flatMap { marks.indices.contains($0) ? marks[$0] : nil }
            // A service learns the name of the account that has sent a request.
            let isRequester =
                rest.dropFirst().first == UInt8(ascii: "\"")
                && [Grant.service, .mirror].contains {
                    ($0.importer, $0.exporter) == (owner, reader)
                }
            let context = bytes[max(bytes.startIndex, end - 60)...].prefix(100)
            world.checker.require(
                mark.map { isShared($0, with: reader) } ?? isRequester,
                Self.check,
                "\(place) has data of \(owner.name): "
                    + String(decoding: context, as: UTF8.self).debugDescription
            )
            if let mark { foreign.append(mark) }
        }
        return foreign
    }

    private func isShared(_ mark: Mark, with reader: Team?) -> Bool {
        guard let grant = mark.grant, reader == grant.importer || reader == grant.exporter else {
            return false
        }
        return mark.createdAt <= withdrawals[grant] ?? .max
    }

    // MARK: Replies

    /// The committed payload at a sequence of an account's topic.
    func payload(at sequence: UInt64?, of topic: String, in team: Team, _ world: World) -> [UInt8]?
    {
        sequence.flatMap { world.history.topics["\(team.name)/\(topic)"]?.texts[$0] }
    }

    /// Checks that a message that a client knows by its sequence is the one in its own topic.
    func read(
        _ payload: [UInt8],
        at sequence: UInt64?,
        of topic: String,
        by team: Team,
        on route: Route,
        _ world: World
    ) {
        let isOwn = self.payload(at: sequence, of: topic, in: team, world) == payload
        require(
            isOwn,
            "'\(String(decoding: payload.prefix(40), as: UTF8.self))' at \(sequence ?? 0) of \(topic)",
            by: team,
            on: route,
            world
        )
    }

    /// Records traffic on a route, which must be the account's own.
    func require(
        _ isOwn: Bool,
        _ text: @autoclosure () -> String,
        by team: Team,
        on route: Route,
        _ world: World
    ) {
        world.checker.require(
            isOwn,
            Self.check,
            "\(team.name) got \(text()) (\(route)), which is not its own"
        )
        arrived(route.rawValue, at: team)
    }

    /// Checks a count in a reply against the most that the account's own actions explain.
    func count(_ count: Int?, of name: String, atMost limit: Int, by team: Team, _ world: World) {
        world.statistics.accountCounts += 1
        world.checker.require(count != nil, "reply", "\(team.name) got no count of \(name)")
        world.checker.require(
            count ?? 0 <= limit,
            Self.check,
            "\(team.name) was told of \(count ?? 0) \(name), but has at most \(limit)"
        )
    }

    /// The number of committed messages in an account's topic.
    func messageCount(of topic: String, in team: Team, _ world: World) -> Int {
        world.history.topics["\(team.name)/\(topic)"]?.texts.count ?? 0
    }

    /// The number of topics that an account has configured or asked for.
    func topicCount(of team: Team) -> Int {
        team.hasTopics ? Team.topicNames.count + usage(of: team).topics.count : 0
    }

    // MARK: Permitted traffic

    /// Starts to wait for traffic on every route of every account, and through every grant.
    func awaitTraffic(_ world: World) {
        awaitedSince = world.now
        awaited = Team.allCases.flatMap { team in
            Route.allCases.filter { team.hasTopics || !$0.needsTopics }.map {
                "\($0) in \(team.name)"
            }
        }
        awaited += Grant.allCases.map { "\($0) in \($0.importer.name)" }
        awaited.append("\(Grant.service) in \(Grant.service.exporter.name)")
    }

    func arrived(_ traffic: String, at team: Team) {
        guard !awaited.isEmpty, let index = awaited.firstIndex(of: "\(traffic) in \(team.name)")
        else { return }
        awaited.remove(at: index)
    }
}
