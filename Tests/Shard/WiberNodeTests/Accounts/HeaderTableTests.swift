import Testing
import WiberAuth
import WiberBase
import WiberShardContext
import WiberSubject

/// Sends every header on which a topic acts through every way that leads into a topic.
///
/// A header must have the same effect as from a NATS client, or be refused with an error. A new
/// header does not compile until it has a sample here. The text protocol has no headers.
@Suite("Every special header from every origin")
struct HeaderTableTests {
    enum Origin: CaseIterable {
        case client, mapped, leaf, service, serviceFromLeaf, stream, mqtt, mqttAtMostOnce,
            mqttService

        var isMQTT: Bool { [.mqtt, .mqttAtMostOnce, .mqttService].contains(self) }

        /// The account of the publisher, while the topic is in `A`.
        var account: String {
            [.service, .serviceFromLeaf, .stream, .mqttService].contains(self) ? "B" : "A"
        }
    }

    /// The state of the topic `A/T` a while after the publish, which had one message before.
    private struct Outcome: Equatable {
        var messages: UInt64? = 1
        var delayed: UInt64?
        var isTraced = false
        /// Whether the publisher got an error, or the log has one if it cannot get any.
        var hasError = false

        static let refused = Outcome(hasError: true)
        static let stored = Outcome(messages: 2)
    }

    /// Returns headers whose effect can be seen, and that effect.
    private static func sample(_ option: PublishOptions.Option) -> (lines: [String], Outcome) {
        let name = "\(option.header)"
        let cancellation = ["Nats-Scheduler: t.other", "Nats-Schedule-Next: purge"]
        return switch option {
        case .id: (["\(name): first"], Outcome())
        case .expectedTopic, .lastID: (["\(name): other"], .refused)
        case .lastSequence, .lastSubjectSequence: (["\(name): 9"], .refused)
        case .lastSubject: (["\(name): t.y", "Nats-Expected-Last-Subject-Sequence: 1"], .refused)
        case .rollup: (["\(name): sub"], Outcome())
        case .timeToLive: (["\(name): 1"], Outcome())
        case .eventTime, .after, .lamport, .counter: (["\(name): invalid"], .refused)
        case .traceOnly: (["\(name): true", "Nats-Trace-Dest: trace"], Outcome(isTraced: true))
        case .traceDestination: (["\(name): trace"], Outcome(messages: 2, isTraced: true))
        case .batch: (["\(name): b", "Nats-Batch-Sequence: 1", "Nats-Batch-Commit: 1"], .stored)
        case .source: (["\(name): S 1"], .refused)
        case .schedule:
            (["\(name): @at 2000-01-01T00:00:00Z", "Nats-Schedule-Target: t.run"], Outcome())
        case .scheduler, .scheduleNext: (cancellation, .stored)
        case .replaces: (["\(name): 7", "Wiber-Delay: 1h"], Outcome(delayed: 0, hasError: true))
        case .replaceID, .workflow: (["\(name): a"], .stored)
        case .delay: (["\(name): 1h"], Outcome(delayed: 1))
        }
    }

    /// The cells that differ from those of a NATS client, as docs/concepts/accounts.md lists them.
    private static func exception(_ option: PublishOptions.Option, _ origin: Origin) -> Outcome? {
        if origin.isMQTT, option != .id { return .refused }
        let setsTimer = [.schedule, .scheduler, .scheduleNext, .replaces, .delay].contains(option)
        if origin.account != "A", setsTimer { return .refused }
        let isCondition = "\(option.header)".hasPrefix("Nats-Expected-")
        return origin == .stream && isCondition ? .stored : nil
    }

    @Test(arguments: Origin.allCases)
    func `a header works as for a NATS client, or is refused with an error`(origin: Origin) {
        for option in PublishOptions.Option.allCases {
            let (lines, effect) = Self.sample(option)
            let expected = Self.exception(option, origin) ?? effect
            #expect(outcome(of: lines, from: origin) == expected, "\(option.header)")
        }
    }

    /// A priority is no option of a publish, because only consumers sort by it.
    @Test(arguments: Origin.allCases)
    func `a priority is stored, or is refused with an error`(origin: Origin) {
        let expected: Outcome = origin.isMQTT ? .refused : .stored
        #expect(outcome(of: ["Wiber-Priority: high"], from: origin) == expected)
    }

    @Test(arguments: [
        "Wiber-Unique-Id: a", "Wiber-Expires: 1h", "Wiber-Max-Attempts: 1", "Wiber-Step: 2",
        "Wiber-Always: true",
    ])
    func `MQTT refuses the headers of a job`(line: String) {
        #expect(outcome(of: [line], from: .mqtt) == .refused)
    }

    private func outcome(of lines: [String], from origin: Origin) -> Outcome {
        let harness = NodeHarness.tenantsWithAllPorts { accounts in
            accounts["A"]?.mappings = [try? SubjectMapping("old", to: [.init("t.x")])].compactMap {
                $0
            }
            guard origin == .stream else { return accounts.share(.service, "t.x") }
            accounts.share(.stream, "t.x", from: "B", to: "A")
        }
        let owner = harness.tenant("A")
        let features = ["msg_schedules", "rollup_hdrs", "msg_ttl", "atomic"].map {
            #""allow_\#($0)":true"#
        }
        harness.tenantStream(owner, "T", #""subjects":["t.*"],"# + features.joined(separator: ","))
        harness.tenantRequest(owner, "t.x", header: "Nats-Msg-Id: first")
        let watcher = harness.tenant(origin.account, subscribing: "trace")
        let hasError = publish(lines, from: origin, harness)
        harness.run(for: .seconds(3))
        return Outcome(
            messages: harness.messageCount("A/T"),
            delayed: harness.messageCount("A/DELAYED_T"),
            isTraced: watcher.receivedSubjects.contains("trace"),
            hasError: hasError()
        )
    }

    /// Publishes with these headers, and returns the test for an error.
    private func publish(
        _ lines: [String],
        from origin: Origin,
        _ harness: NodeHarness
    ) -> () -> Bool {
        let header = lines.joined(separator: "\r\n")
        func isLogged(_ text: String) -> Bool { harness.logLines.contains { $0.contains(text) } }
        switch origin {
        case .client, .mapped, .service, .stream:
            let client = harness.tenant(origin.account)
            harness.tenantRequest(client, origin == .mapped ? "old" : "t.x", header: header)
            guard origin == .stream else {
                return { client.replies.contains { $0.hasPrefix(#"{"error"#) } }
            }
            return {
                harness.machines[0].core?.metric("wiber_captured_messages_unstored_total") == 1
            }
        case .leaf, .serviceFromLeaf:
            let leaf = harness.tenantLeaf(origin.account)
            harness.say(leaf, "LS+ reply")
            harness.sendFromLeaf(leaf, "t.x reply", header: header)
            return { leaf.replies.contains { $0.hasPrefix(#"{"error"#) } }
        case .mqtt, .mqttAtMostOnce, .mqttService:
            let device = harness.tenantDevice(origin.account)
            device.userProperties = lines.map {
                let parts = $0.split(separator: ": ", maxSplits: 1)
                return (String(parts[0]), String(parts[1]))
            }
            device.publish("t/x", "", qos: origin == .mqttAtMostOnce ? 0 : 1)
            let hasError = device.publishCodes == [0x83] || isLogged("QoS 0 not stored")
            return { hasError }
        }
    }
}
