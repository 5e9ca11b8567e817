import Foundation
import Glibc
import Testing

/// Publishes continuously while a test injects faults, and then checks every node's copy.
struct Load {
    static let topic = "load"

    let cluster: Cluster
    let log = PublishLog()

    /// Runs `faults` under load.
    ///
    /// When it returns, all nodes must be running and connected.
    ///
    /// `what` names the run in the printed summary. Each publisher keeps 32 messages in flight, and
    /// switches to another node when a reply takes longer than `patience`.
    static func run(
        _ what: String,
        on cluster: Cluster,
        publishers count: Int = 2,
        patience: Duration = .seconds(15),
        faults: (Load) throws -> Void
    ) throws {
        let load = Load(cluster: cluster)
        let endpoints = cluster.nodes.map(\.endpoint)
        let publishers = (0..<count).map {
            Publisher(
                topic: topic,
                endpoints: endpoints,
                first: $0,
                log: load.log,
                patience: patience
            )
        }
        var problems: [String] = []
        let start = ContinuousClock.now
        var figures = what
        do {
            try load.waitForMore(200)
            try faults(load)
            let seconds = Int((ContinuousClock.now - start).seconds)
            figures += " (\(seconds) s, \(load.log.acknowledgedCount) acknowledged)"
            load.log.allow(10_000)
            try load.waitForMore(200)
        } catch {
            problems.append("\(error)")
            load.wake()
        }
        for publisher in publishers { problems += try publisher.stop() }
        load.report(figures, problems)
    }

    /// Waits for `count` more acknowledgements.
    func waitForMore(_ count: Int, within limit: Duration = .seconds(30)) throws {
        let before = log.acknowledgedCount
        try eventually("\(count) more acknowledgements", within: limit) {
            log.acknowledgedCount >= before + count
        }
    }

    /// Allows 3,000 more publishes, and returns at a random point while they are being sent.
    func flow() throws {
        log.allow(3_000)
        try waitForMore(Int.random(in: 600...1_800))
    }

    /// Expects the newest acknowledged message to be at its acknowledged sequence.
    func expectLast(at node: Node) throws {
        let last = log.last
        let found = try obtain("an answer of \(node.id)") {
            try node.client().history(Self.topic, from: last.sequence, limit: 1).messages.first
        }
        guard found.data == last.text else {
            throw AcknowledgedLost(node: node.id, sequence: last.sequence, text: last.text)
        }
    }

    /// Waits for `time`.
    ///
    /// Publishers continue as far as their budget allows.
    func stay(_ time: Duration) throws {
        let end = ContinuousClock.now + time
        try eventually("the end of a pause of \(time)", within: time + .seconds(5)) {
            ContinuousClock.now >= end
        }
    }

    /// Publishes to one node until it acknowledges a message, and returns the elapsed seconds.
    func timeToStored(at node: Node) throws -> Double {
        let client = log.addClient()
        let start = ContinuousClock.now
        try eventually("an acknowledgement of \(node.id)", within: .seconds(20)) {
            let counter = log.begin(client: client)
            do {
                let outcome = try node.client().publish(
                    Self.topic,
                    "\(client)-\(counter)",
                    within: .seconds(5)
                )
                log.end(client: client, counter: counter, PublishLog.Fate(outcome))
                guard case .stored = outcome else { return false }
                return true
            } catch {
                log.end(client: client, counter: counter, .unknown)
                throw error
            }
        }
        return (ContinuousClock.now - start).seconds
    }

    /// Expects that a node which may be out of date does not serve a stale read.
    ///
    /// The node may also give no reply within a second.
    func expectNotStale(at node: Node) throws {
        let last = log.last
        let request = "HISTORY \(Self.topic) \(last.sequence) 1"
        let reply: String
        do {
            reply = try node.client().request(request, within: .seconds(1))
        } catch Socket.Failure.timedOut {
            return
        }
        try expectNotStale(reply, last)
    }

    /// Expects that a `HISTORY` reply contains `last`, or is an error.
    func expectNotStale(_ reply: String, _ last: (sequence: Int, text: String)) throws {
        guard reply.hasPrefix("OK ") else { return }
        let history = try JSON.decode(History.self, from: Data(reply.utf8.dropFirst(3)))
        guard history.messages.first?.data == last.text else {
            throw AcknowledgedLost(node: reply, sequence: last.sequence, text: last.text)
        }
    }

    /// Resumes frozen nodes after a failure.
    private func wake() {
        for node in cluster.nodes { node.process?.signal(SIGCONT) }
    }
}

/// An acknowledged message is missing from its sequence.
struct AcknowledgedLost: Error, CustomStringConvertible {
    let node: String
    let sequence: Int
    let text: String
    var description: String { "\(node): \(text), acknowledged as \(sequence), is not there" }
}
