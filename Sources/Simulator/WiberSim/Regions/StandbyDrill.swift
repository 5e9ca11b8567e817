import WiberBase
import WiberJetStream
import WiberMeta

/// Runs a job queue on the edge, follows it with a standby on the hub, and promotes that at the end.
///
/// A reinstallation of the edge is the loss of the primary.
final class StandbyDrill {
    static let remote: ByteString = "primary"

    private static let millisecond: UInt64 = 1_000_000
    private static let supervisor = TopicConfiguration.supervisorName

    private let checker: StandbyChecker
    private unowned let hub: World
    private let edge: World
    private var random: RandomSource
    private let sessions: (primary: NATSSession, standby: NATSSession)
    /// The requests that the primary has yet to perform, and the same for the standby.
    private var setup: (primary: [(String, String)], standby: [(String, String)])
    private var jobCount = 0
    /// The jobs without a delay, whose IDs the queue itself remembers.
    private var undelayed: Set<Int> = []
    private var inbox = ""

    init(_ hub: World, _ edge: World, seed: UInt64) {
        (self.hub, self.edge, checker) = (hub, edge, hub.checker.regions.standby)
        random = RandomSource(seed: seed)
        sessions = (Self.session("vp", random.next()), Self.session("vs", random.next()))
        let replicas = #""num_replicas":\#(edge.machines.count),"duplicate_window":3600000000000"#
        let worker = #""durable_name":"w","ack_policy":"explicit","ack_wait":2000000000"#
        let source = #"{"name":"\#(Self.supervisor)","external":{"api":"$JS.\#(Self.remote).API"}}"#
        setup.primary = [
            ("STREAM.CREATE.jobs", #"{"name":"jobs","retention":"workqueue",\#(replicas)}"#),
            ("STREAM.CREATE.results", #"{"name":"results",\#(replicas)}"#),
            ("CONSUMER.CREATE.jobs.w", #"{"stream_name":"jobs","config":{\#(worker)}}"#),
        ]
        let settings = #""metadata":{"wiber.replicas":"default"},"sources":[\#(source)]"#
        setup.standby = [
            ("STREAM.CREATE.\(Self.supervisor)", #"{"name":"\#(Self.supervisor)",\#(settings)}"#)
        ]
        actLater()
    }

    static func session(_ name: String, _ seed: UInt64) -> NATSSession {
        NATSSession(name: name, user: StandbyChecker.account.description, seed: seed)
    }

    private func actLater() {
        hub.after(random.draw(30...250) * Self.millisecond) { [self] hub in
            guard !hub.areFaultsOver else { return }
            if edge.machines.allSatisfy({ !$0.isGone }) {
                edge.after(0) { [self] _ in usePrimary() }
            }
            watchStandby()
            actLater()
        }
    }

    // MARK: The primary

    private func usePrimary() {
        let session = sessions.primary
        guard session.isOpen else {
            session.connect(edge)
            inbox = session.newSubject()
            session.subscribe(inbox, edge) { [unowned self] message, _ in work(on: message) }
            return
        }
        if let (endpoint, payload) = setup.primary.first {
            return session.request("$JS.API.\(endpoint)", Array(payload.utf8), edge) {
                [self] reply, _ in
                if !reply.isRefusal { setup.primary.removeAll { $0.0 == endpoint } }
            }
        }
        jobCount += 1
        let (job, isDelayed) = (jobCount, random.chance(perMille: 300))
        if !isDelayed { undelayed.insert(job) }
        let delay = isDelayed ? ["Wiber-Delay: \(random.draw(100...4_000))ms"] : []
        session.request(
            "jobs",
            Array("\(job)".utf8),
            headers: ["Nats-Msg-Id: \(job)"] + delay,
            edge
        ) {
            [self] reply, _ in if !reply.isRefusal { checker.didAcknowledge(job, at: hub.now) }
        }
        // Jobs wait for a while, so that they are old when they move on.
        guard random.chance(perMille: 60) else { return }
        let pull = Array(#"{"batch":30,"no_wait":true}"#.utf8)
        session.publish("$JS.API.CONSUMER.MSG.NEXT.jobs.w", pull, reply: inbox, edge)
    }

    private func work(on message: NATSSession.Message) {
        guard let subject = message.reply, let job = StandbyChecker.job(in: message.payload) else {
            return
        }
        // A large result takes longer to cross the link than the news of the acknowledgement.
        let padding = String(repeating: "x", count: random.chance(perMille: 100) ? 6_000 : 0)
        sessions.primary.request("results", Array("\(job) \(padding)".utf8), edge) {
            [self] reply, world in
            if !reply.isRefusal { sessions.primary.publish(subject, [], world) }
        }
    }

    // MARK: The standby

    private var role: AccountRole { hub.checker.metadata.current.role(of: StandbyChecker.account) }

    private func watchStandby() {
        let (session, asked) = (sessions.standby, hub.now)
        guard session.isOpen else { return session.connect(hub) }
        let (endpoint, payload) = setup.standby.first ?? ("STREAM.INFO.\(Self.supervisor)", "")
        session.request("$JS.API.\(endpoint)", Array(payload.utf8), hub) { [self] reply, world in
            if !reply.isRefusal { setup.standby = [] }
            guard let lag = (try? StandbyStatus.field.decode(reply.payload))?.lag else { return }
            checker.didReport(lag: lag, asked: asked, world)
        }
    }

    /// Promotes the standby, and checks that each promised job is finished, or is delivered.
    func finish(asking ask: (String, String, NATSSession) -> NATSSession.Message?) {
        let (session, promised) = (sessions.standby, checker.promised)
        guard !promised.isEmpty else { return }
        checker.willPromote()
        _ = ask("$JS.API.STANDBY.CHANGE", #"{"action":"promote"}"#, session)
        let isPromoted = hub.run(within: Simulation.recoveryTimeout) { role.state == .primary }
        hub.checker.require(isPromoted, StandbyChecker.check, "the promotion does not end: \(role)")
        var open = Set(promised).subtracting(checker.finished)
        for _ in 0..<30 where !open.isEmpty && hub.checker.violation == nil {
            if !session.isOpen { session.connect(hub) }
            let inbox = session.newSubject()
            session.subscribe(inbox, hub) { message, _ in
                if let job = StandbyChecker.job(in: message.payload) { open.remove(job) }
            }
            let pull = Array(#"{"batch":1000,"expires":900000000}"#.utf8)
            session.publish("$JS.API.CONSUMER.MSG.NEXT.jobs.w", pull, reply: inbox, hub)
            hub.run(until: hub.now + 1_000 * Self.millisecond)
        }
        let text = "the promoted standby does not deliver job \(open.min() ?? 0)"
        hub.checker.require(open.isEmpty, StandbyChecker.check, text)
        guard let job = promised.first(where: undelayed.contains) else { return }
        session.request("jobs", [], headers: ["Nats-Msg-Id: \(job)"], hub) { reply, world in
            let isDuplicate = String(decoding: reply.payload, as: UTF8.self).contains("duplicate")
            let text = "the promoted standby has forgotten the ID of job \(job)"
            world.checker.require(reply.isRefusal || isDuplicate, StandbyChecker.check, text)
        }
    }
}
