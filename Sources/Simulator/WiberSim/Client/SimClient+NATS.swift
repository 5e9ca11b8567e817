import WiberBase
import WiberNode
import WiberTopic

/// The NATS client.
///
/// Like a key-value client, it publishes to the subjects of `keys`, often with a condition.
extension SimClient {
    /// The prefix of the client's reply subjects.
    private var inbox: String { "\(name).\(epoch)" }

    /// The number of NATS publishes without a reply.
    var unansweredInNATS: Int {
        (0..<pending.count).count { if case .publish = pending[$0] { true } else { false } }
    }

    /// Whether the replies that are missing will never come, because their outcome is unknown.
    func hasOnlyUnknownOutcomes(_ world: World) -> Bool {
        speaksNATS && server(world)?.core?.inspector.owesNATSReplies == false
    }

    func sendNATSHandshake(_ world: World) {
        send(
            "CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\n"
                + "SUB \(inbox).* 1\r\n",
            world
        )
        answeredFromFirst = 0
    }

    func publishInNATS(_ world: World) {
        guard !random.chance(perMille: 50) else { return disconnect(world) }
        publishInNATS(count: random.draw(1...world.settings.workload.burst), world) {
            newNATSPublish(world)
        }
    }

    /// Sends `count` publishes in one write.
    func publishInNATS(count: UInt64, _ world: World, next: () -> Publish) {
        var text = ""
        for _ in 0..<count {
            let publish = next()
            noteSent(publish, world)
            text += publish.operation(answeredTo: "\(inbox).\(answeredFromFirst + pending.count)")
            add(.publish(publish), world)
        }
        send(text, world)
    }

    private func newNATSPublish(_ world: World) -> Publish {
        guard world.settings.scenario == .clocks else {
            let publish = newPublish("keys", world)
            publish.conditions = conditions(of: publish, world)
            if world.settings.scenario.hasConsumers {
                publish.priority = random.pick(["high", "high", "high", "high", "low"])
            }
            return publish
        }
        let topic = random.pick(["keys", OrderedSubscription.topic]) ?? "keys"
        let publish = newPublish(isPausing(topic, world) ? "keys" : topic, world)
        publish.after = causalHeaders(world)
        return publish
    }

    /// Chooses random conditions, which are usually current and sometimes stale.
    private func conditions(of publish: Publish, _ world: World) -> PublishConditions {
        var conditions = PublishConditions()
        let age = random.chance(perMille: 150) ? random.draw(1...3) : 0
        switch random.draw(0...9) {
        case 0...1:
            let last = world.history.topics["keys"]?.last ?? 0
            conditions.lastSequence = last - min(last, age)
        case 2...5:
            let last = world.history.newest(of: publish.subject ?? "", in: "keys")
            conditions.lastSubjectSequence = last - min(last, age)
        default: break
        }
        // Keep rollups rare, or they would delete the messages that other conditions refer to.
        switch random.draw(0...99) {
        case 0: conditions.rollup = .all
        case 1...10: conditions.rollup = .subject
        default: break
        }
        return conditions
    }

    func handleNATSLine(_ line: ArraySlice<UInt8>, _ world: World) {
        if line.starts(with: "PING".utf8) { return send("PONG\r\n", world) }
        if line.starts(with: "MSG ".utf8) || line.starts(with: "HMSG ".utf8) {
            let subject = line.split(separator: UInt8(ascii: " "))[1]
            let number = subject.split(separator: UInt8(ascii: ".")).last ?? []
            answering = Int(String(decoding: number, as: UTF8.self))
            return
        }
        // No responders: the node does not know the topic yet.
        let isUnheard = line.starts(with: "NATS/1.0 503".utf8)
        guard isUnheard || line.first == UInt8(ascii: "{"),
            case .publish(let publish) = answeredRequest(line, world)
        else { return }
        answered(publish, isUnheard ? .refused : answer(line, to: publish, world), world)
    }

    /// Finds the request by its reply subject, because replies can arrive in any order.
    private func answeredRequest(_ line: ArraySlice<UInt8>, _ world: World) -> Request? {
        let position = (answering ?? -1) - answeredFromFirst
        guard position >= 0, position < pending.count, case .publish = pending[position] else {
            return replyToNothing(line, world)
        }
        let request = pending[position]
        pending[position] = .other
        while case .other? = pending.first {
            pending.popFirst()
            answeredFromFirst += 1
        }
        noteReply(line, world)
        return request
    }

    private func answer(
        _ line: ArraySlice<UInt8>,
        to publish: Publish,
        _ world: World
    ) -> Answer {
        let text = String(decoding: line, as: UTF8.self)
        let words = text.split { "{}:,\"".contains($0) }
        guard words.contains("error") else {
            let position = words.firstIndex(of: "seq").map { $0 + 1 } ?? words.count
            let sequence = position < words.count ? UInt64(words[position]) : nil
            world.checker.require(
                sequence != nil,
                "reply",
                "\(name) got the unexpected reply \(text)"
            )
            if publish.after != nil { checkClocks(in: words, of: publish, sequence ?? 0, world) }
            return .stored(sequence ?? 0, isDuplicate: words.contains("duplicate"))
        }
        // Every error promises that the message was not stored. An unknown outcome gets no reply.
        if let position = words.firstIndex(of: "wrong last sequence"), position + 1 < words.count,
            let last = UInt64(words[position + 1].dropFirst())
        {
            let conditions = publish.conditions
            let isRight =
                conditions.lastSequence.map { $0 != last && last >= publish.acknowledgedBefore }
                ?? (conditions.lastSubjectSequence != last)
            world.checker.require(
                isRight,
                "stale read",
                "\(name) was told that \(last) is the last of \(publish.topic) for \(conditions), but"
                    + " \(publish.acknowledgedBefore) had been acknowledged before"
            )
        }
        return .refused
    }

    /// Checks the logical clocks in an acknowledgement.
    private func checkClocks(
        in words: [Substring],
        of publish: Publish,
        _ sequence: UInt64,
        _ world: World
    ) {
        func field(_ name: Substring) -> UInt64 {
            words.drop { $0 != name }.dropFirst().first.flatMap { UInt64($0) } ?? 0
        }
        let stamp = LogicalTime(hlc: Timestamp(field("hlc")), lamport: field("lamport"))
        let problem = world.checker.causality.told(stamp, for: sequence, of: publish.topic)
        world.checker.require(problem == nil, "causal order", problem ?? "")
    }
}

extension Publish {
    /// The publish as a NATS `PUB` or `HPUB` operation.
    fileprivate func operation(answeredTo inbox: String) -> String {
        var headers = ""
        if let last = conditions.lastSequence {
            headers += "Nats-Expected-Last-Sequence: \(last)\r\n"
        }
        if let last = conditions.lastSubjectSequence {
            headers += "Nats-Expected-Last-Subject-Sequence: \(last)\r\n"
        }
        if let rollup = conditions.rollup {
            headers += "Nats-Rollup: \(rollup == .all ? "all" : "sub")\r\n"
        }
        if let after {
            headers += "Wiber-After: \(after.hlc.rawValue)\r\nWiber-Lamport: \(after.lamport)\r\n"
        }
        if let eventTime { headers += "Wiber-Event-Time: \(eventTime)\r\n" }
        if let priority { headers += "Wiber-Priority: \(priority)\r\n" }
        let target = "\(subject ?? topic) \(inbox)"
        guard !headers.isEmpty else { return "PUB \(target) \(bytes.count)\r\n\(text)\r\n" }
        headers = "NATS/1.0\r\n\(headers)\r\n"
        let length = headers.utf8.count
        return "HPUB \(target) \(length) \(length + bytes.count)\r\n\(headers)\(text)\r\n"
    }
}
