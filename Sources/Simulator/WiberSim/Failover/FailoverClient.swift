import WiberBase
import WiberJetStream

/// A publisher and worker that stays with one cluster, whatever the role of its account is.
final class FailoverClient {
    static let topics = ["orders", "DELAYED_orders", "mirror", "merged", "jobs", "results", "dead"]

    private let site: FailoverSite
    private let checker: FailoverChecker
    private let session: NATSSession
    private var random: RandomSource
    private var inbox = ""
    /// The job queue that takes some of the messages in every fifth seed.
    private let queue: PlannedQueue?
    private lazy var auditor = QueueAuditor(of: site, checker, session)
    /// The requests that create the topics and the consumer, until they have succeeded.
    private(set) var setup: [(endpoint: String, payload: String)] = []
    /// The last refusal of such a request.
    private(set) var refusal = ""

    init(of site: FailoverSite, _ checker: FailoverChecker, seed: UInt64) {
        self.site = site
        self.checker = checker
        random = RandomSource(seed: seed)
        session = StandbyDrill.session("app", random.next())
        queue = checker.east.world.settings.seed % 5 == 3 ? .keyed : nil
        guard site === checker.east else { return }
        let window = #""duplicate_window":3600000000000"#
        let streams = [
            ("orders", window), ("results", window), ("dead", window),
            ("jobs", #""retention":"workqueue""#), ("mirror", #""mirror":{"name":"orders"}"#),
            ("merged", #""sources":[{"name":"orders"}]"#),
        ]
        setup = streams.map {
            ("STREAM.CREATE.\($0)", #"{"name":"\#($0)","num_replicas":3,\#($1)}"#)
        }
        let worker = #""durable_name":"w","ack_policy":"explicit","ack_wait":2000000000"#
        let settings = #"{\#(worker),"metadata":{"wiber.dlq":"dead"}}"#
        setup.append(("CONSUMER.CREATE.jobs.w", #"{"stream_name":"jobs","config":\#(settings)}"#))
        for request in queue?.creation(seed: site.world.settings.seed) ?? [] {
            setup.append((request.subject, String(decoding: request.payload, as: UTF8.self)))
        }
    }

    func act(publishes: Bool) {
        guard session.isOpen else {
            session.connect(site.world)
            inbox = session.newSubject()
            session.subscribe(inbox, site.world) { [unowned self] message, _ in work(on: message) }
            return
        }
        if let (endpoint, payload) = setup.first {
            return session.request("$JS.API.\(endpoint)", Array(payload.utf8), site.world) {
                [unowned self] reply, _ in
                guard reply.isRefusal else { return setup.removeAll { $0.endpoint == endpoint } }
                refusal = String(decoding: reply.payload, as: UTF8.self)
            }
        }
        for _ in 0..<(publishes ? random.draw(1...3) : 0) { publish() }
        if queue != nil { auditor.act(&random) }
        guard random.chance(perMille: 300) else { return }
        let pull = Array(#"{"batch":30,"no_wait":true}"#.utf8)
        session.publish("$JS.API.CONSUMER.MSG.NEXT.jobs.w", pull, reply: inbox, site.world)
        guard let queue else { return }
        if publishes, random.chance(perMille: 100) {
            let retry = "$JS.API.JOB.RETRY.\(queue.scope(of: "t0"))"
            session.request(retry, Array(#"{"state":"dead"}"#.utf8), site.world) { _, _ in }
        }
        let subject = "$JS.API.CONSUMER.MSG.NEXT.\(queue.name).workers"
        session.publish(subject, pull, reply: inbox, site.world)
    }

    /// Publishes without an ID, so that no deduplication hides a repeated copy.
    private func publish() {
        let kind = random.draw(0...2)
        let number = checker.newMessage(isDelayed: kind == 0)
        let delay = kind == 0 ? ["Wiber-Delay: \(random.draw(50...2_500))ms"] : []
        var subject = kind == 2 ? "jobs" : "orders"
        if let queue, random.chance(perMille: 300) { subject = queue.subject("t\(number % 3)") }
        session.request(
            subject,
            Array("\(number)".utf8),
            headers: delay,
            site.world
        ) { [unowned self] reply, _ in
            if !reply.isRefusal { checker.didAcknowledge(number, at: site) }
        }
    }

    private func work(on message: NATSSession.Message) {
        if message.reply != nil, message.subject != "jobs" {
            checker.didDeliver(on: message.subject, at: site)
        }
        if let reply = message.reply, message.payload.elementsEqual(ScheduleChecker.payload.utf8) {
            return session.publish(reply, [], site.world)
        }
        guard let subject = message.reply, let job = StandbyChecker.job(in: message.payload) else {
            return
        }
        if message.subject != "jobs", random.chance(perMille: 300) {
            let answers = ["-NAK", "-NAK", #"-NAK {"release":true}"#, #"+WPI {"lease":300000000}"#]
            return session.publish(subject, Array((random.pick(answers) ?? "").utf8), site.world)
        }
        guard job.isMultiple(of: 2) else {
            return session.publish(subject, Array("+TERM".utf8), site.world)
        }
        session.request("results", message.payload, site.world) { [unowned self] reply, world in
            if !reply.isRefusal { session.publish(subject, [], world) }
        }
    }
}
