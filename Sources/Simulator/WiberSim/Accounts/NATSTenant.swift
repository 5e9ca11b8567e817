import WiberBase
import WiberJSON

/// A NATS client of the scenario `accounts`, which uses the same names as those of other accounts.
final class NATSTenant {
    private enum Action: CaseIterable {
        case chat, event, request, remoteRequest, store, storeOrigin, addConsumers, pull
        case streamInfo, listStreams, accountInfo, listConsumers, directGet, messageGet, addPrivate
        case listConnections
    }

    private let team: Team
    /// Whether the client subscribes to all subjects.
    private let isWatcher: Bool
    /// Whether the client is on a leaf node, where it uses no topics.
    private let isOnLeaf: Bool
    private let session: NATSSession
    private let checker: IsolationChecker
    private let usage: IsolationChecker.Usage
    private var random: RandomSource
    /// The actions that are left in this round, in which each occurs once.
    private var round: [Action] = []

    init(_ number: Int, of team: Team, seed: UInt64, _ world: World) {
        (self.team, isWatcher, checker) = (team, number % 2 == 1, world.checker.isolation)
        isOnLeaf = world.leading != nil
        usage = world.checker.isolation.usage(of: team)
        random = RandomSource(seed: seed)
        session = NATSSession(name: "t\(number)", of: team, seed: seed &+ 1)
    }

    func act(_ world: World) {
        guard session.isOpen else { return connect(world) }
        guard !random.chance(perMille: 20) else { return session.disconnect(world) }
        let actions: [Action] =
            isOnLeaf ? [.chat, .event, .request, .remoteRequest] : Action.allCases
        if round.isEmpty { round = actions.shuffled(using: &random) }
        switch round.removeLast() {
        case .chat: publish(below: "chat", mark(world), world)
        case .event: publish(below: "events", mark(team == .a ? .events : nil, world), world)
        case .request: request(below: "svc", mark(world), world)
        case .remoteRequest:
            request(below: "remote.svc", mark(team == .c ? .service : nil, world), world)
        case .store: store(mark(world), in: Team.main, world)
        case .storeOrigin: store(mark(team == .b ? .mirror : nil, world), in: Team.origin, world)
        case .addConsumers:
            addConsumer("worker", #""ack_policy":"explicit""#, world)
            addConsumer("pusher", #""ack_policy":"none","deliver_subject":"push""#, world)
        case .pull: pull(world)
        case .streamInfo: describeStream(world)
        case .listStreams: listStreams(world)
        case .accountInfo: describeAccount(world)
        case .listConsumers: listConsumers(world)
        case .directGet: getDirectly(world)
        case .messageGet: getMessage(world)
        case .addPrivate: addPrivate(world)
        case .listConnections: listConnections(world)
        }
    }

    private func mark(_ world: World) -> String { mark(nil, world) }

    private func mark(_ grant: Grant?, _ world: World) -> String {
        checker.mark(of: team, sharedBy: grant, world)
    }

    // MARK: Core messages

    private func connect(_ world: World) {
        usage.connections += 1
        session.connect(world)
        for (subject, route) in [
            ("chat.*", IsolationChecker.Route.subscription), ("chat.* workers", .queueGroup),
        ] {
            session.subscribe(subject, world) { [unowned self] _, _ in
                checker.arrived(route.rawValue, at: team)
            }
        }
        session.subscribe("svc.* workers", world) { [unowned self] in answer($0, $1) }
        if !isOnLeaf {
            session.subscribe("pull", world) { [unowned self] in consume($0, on: .pull, $1) }
            session.subscribe("push", world) { [unowned self] in consume($0, on: .push, $1) }
        }
        guard isWatcher else { return }
        session.subscribe(">", world) { [unowned self] message, world in
            // The nodes' own messages have no mark.
            let own = ["$JS.", "$JSC.R.", "$SYS.", "_INBOX.", "\(Team.mirrorAPI)."]
            guard message.status == nil, !own.contains(where: message.subject.hasPrefix) else {
                return
            }
            checker.requireMark(in: message.payload, "a message for \(session.name)", world)
        }
    }

    private func publish(below prefix: String, _ mark: String, _ world: World) {
        session.publish("\(prefix).\(mark)", Array(mark.utf8), headers: ["Mark: \(mark)"], world)
    }

    private func request(below prefix: String, _ mark: String, _ world: World) {
        session.request("\(prefix).\(mark)", Array(mark.utf8), headers: ["Mark: \(mark)"], world) {
            [unowned self] reply, world in
            guard reply.status == nil else { return }
            let text = reply.header("Answers") ?? ""
            checker.require(text == mark, "the answer to \(text)", by: team, on: .reply, world)
        }
    }

    private func answer(_ request: NATSSession.Message, _ world: World) {
        guard let reply = request.reply else { return }
        let isImported = !request.payload.starts(with: team.name.utf8)
        let answer = mark(isImported ? .service : nil, world)
        let header = "Answers: \(String(decoding: request.payload, as: UTF8.self))"
        session.publish(reply, Array(answer.utf8), headers: [header], world)
    }

    // MARK: Stored messages

    /// Publishes with a message ID that the other accounts use at about the same time.
    private func store(_ mark: String, in topic: String, _ world: World) {
        usage.publishes += 1
        let headers = ["Nats-Msg-Id: \(usage.publishes)", "Mark: \(mark)"]
        session.request("\(topic).key", Array(mark.utf8), headers: headers, world) {
            [unowned self] reply, world in
            guard !reply.isRefusal else { return }
            let sequence = reply.number("seq").map { UInt64($0) }
            checker.read(
                Array(mark.utf8),
                at: sequence,
                of: topic,
                by: team,
                on: .acknowledgement,
                world
            )
        }
    }

    private func pull(_ world: World) {
        usage.requests += 1
        let json = Array(#"{"batch":20,"expires":1000000000}"#.utf8)
        session.publish("$JS.API.CONSUMER.MSG.NEXT.\(Team.main).worker", json, reply: "pull", world)
    }

    private func consume(
        _ message: NATSSession.Message,
        on route: IsolationChecker.Route,
        _ world: World
    ) {
        guard message.status == nil, let reply = message.reply else { return }
        let sequence = reply.split(separator: ".").dropLast(3).last.flatMap { UInt64($0) }
        checker.read(message.payload, at: sequence, of: Team.main, by: team, on: route, world)
        guard route == .pull else { return }
        usage.requests += 1
        session.publish(reply, [], world)
    }

    private func getDirectly(_ world: World) {
        let topic = random.pick(Team.topicNames) ?? Team.main
        call("DIRECT.GET.\(topic)", recentMessage(of: topic, world), world) {
            [unowned self] reply, world in
            let sequence = reply.header("Nats-Sequence").flatMap { UInt64($0) }
            checker.read(reply.payload, at: sequence, of: topic, by: team, on: .directGet, world)
        }
    }

    /// The reply has the payload in base64, where a scan would not find a mark.
    private func getMessage(_ world: World) {
        let topic = random.pick(Team.topicNames) ?? Team.main
        call("STREAM.MSG.GET.\(topic)", recentMessage(of: topic, world), world) {
            [unowned self] reply, world in
            let sequence = reply.number("seq").map { UInt64($0) }
            let own = checker.payload(at: sequence, of: topic, in: team, world) ?? []
            var json = JSONWriter()
            own.withUnsafeBytes { bytes in json.object { $0.field("data", base64: bytes) } }
            let data = jsonField("data", in: reply.payload)
            checker.require(
                data == jsonField("data", in: json.bytes),
                "\(data ?? "") from \(topic)",
                by: team,
                on: .messageGet,
                world
            )
        }
    }

    private func recentMessage(of topic: String, _ world: World) -> String {
        #"{"seq":\#(max(1, checker.messageCount(of: topic, in: team, world) - random.index(below: 3)))}"#
    }

    // MARK: Names and counts

    /// Sends a request to the JetStream API, and passes on the response unless it is an error.
    private func call(
        _ subject: String,
        _ json: String = "",
        _ world: World,
        then: @escaping NATSSession.Handler = { _, _ in }
    ) {
        usage.requests += 1
        session.request("$JS.API.\(subject)", Array(json.utf8), world) { reply, world in
            if !reply.isRefusal { then(reply, world) }
        }
    }

    private func addConsumer(_ name: String, _ settings: String, _ world: World) {
        if team.hasTopics { usage.consumers.insert(name) }
        let json =
            #"{"stream_name":"\#(Team.main)","config":{"durable_name":"\#(name)",\#(settings)}}"#
        call("CONSUMER.CREATE.\(Team.main).\(name)", json, world)
    }

    /// Creates a consumer or a topic whose name is a mark, up to a number that each account has for itself.
    private func addPrivate(_ world: World) {
        let (name, rank) = (mark(world), Team.allCases.firstIndex(of: team) ?? 0)
        guard team.hasTopics, random.chance(perMille: 300) else { return }
        if usage.topics.count <= rank {
            usage.topics.insert(name)
            call("STREAM.CREATE.\(name)", #"{"name":"\#(name)","num_replicas":3}"#, world)
        } else if usage.consumers.count < 5 - rank {
            addConsumer(name, #""ack_policy":"explicit""#, world)
        }
    }

    private func describeStream(_ world: World) {
        let topic = random.pick(Team.topicNames) ?? Team.main
        call("STREAM.INFO.\(topic)", "", world) { [unowned self] reply, world in
            let messages = checker.messageCount(of: topic, in: team, world)
            let consumers = topic == Team.main ? usage.consumers.count : 0
            checker.count(
                1,
                of: "topics named \(topic)",
                atMost: checker.topicCount(of: team),
                by: team,
                world
            )
            checker.count(
                reply.number("messages"),
                of: "messages in \(topic)",
                atMost: messages,
                by: team,
                world
            )
            checker.count(
                reply.number("consumer_count"),
                of: "consumers of \(topic)",
                atMost: consumers,
                by: team,
                world
            )
        }
    }

    private func listStreams(_ world: World) {
        call(random.chance(perMille: 700) ? "STREAM.NAMES" : "STREAM.LIST", "", world) {
            [unowned self] reply, world in
            checker.count(
                reply.number("total"),
                of: "topics",
                atMost: checker.topicCount(of: team),
                by: team,
                world
            )
        }
    }

    private func listConsumers(_ world: World) {
        call("CONSUMER.\(random.chance(perMille: 700) ? "NAMES" : "LIST").\(Team.main)", "", world)
        { [unowned self] reply, world in
            checker.count(
                reply.number("total"),
                of: "consumers",
                atMost: usage.consumers.count,
                by: team,
                world
            )
        }
    }

    /// Each node replies with the users and subscriptions of its clients, which the scan checks.
    private func listConnections(_ world: World) {
        let json = Array(#"{"auth":true,"subscriptions":true}"#.utf8)
        session.request("$SYS.REQ.ACCOUNT.PING.CONNZ", json, world) { [unowned self] reply, world in
            guard reply.status == nil, reply.number("code") == nil else { return }
            checker.count(
                reply.number("total"),
                of: "connections",
                atMost: usage.connections,
                by: team,
                world
            )
        }
    }

    private func describeAccount(_ world: World) {
        call("INFO", "", world) { [unowned self] reply, world in
            let messages = Team.topicNames.reduce(0) {
                $0 + checker.messageCount(of: $1, in: team, world)
            }
            // A message takes less than 256 bytes on each of its three replicas.
            let limits = [
                ("streams", checker.topicCount(of: team)), ("consumers", usage.consumers.count),
                ("storage", 3 * 256 * messages), ("total", usage.requests),
            ]
            for (name, limit) in limits {
                checker.count(
                    reply.number(name),
                    of: "'\(name)' in its account",
                    atMost: limit,
                    by: team,
                    world
                )
            }
        }
    }
}
