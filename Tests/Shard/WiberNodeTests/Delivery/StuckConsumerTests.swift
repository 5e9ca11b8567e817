import Testing
import WiberAuth
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberShardContext

@Suite("Slow, absent and stuck consumers")
struct StuckConsumerTests {
    // MARK: Workers

    @Test func `a slow worker is busy, and is absent once its message is overdue`() throws {
        let harness = NodeHarness.stream()
        harness.addConsumer()
        harness.add(5)
        #expect(try harness.explained().condition == .noPullRequest)
        let worker = Worker(harness, on: 0)
        worker.take()
        harness.run(for: .seconds(20))
        var info = try harness.explained()
        #expect(info.condition == .workerBusy && info.activity?.isStuck == false)
        harness.run(for: .seconds(12))
        info = try harness.explained()
        #expect(info.condition == .noPullRequest && info.activity?.isStuck == true)
        #expect(info.activity?.oldestUnacked?.state == .due)
        #expect(info.activity?.oldestUnacked.map { $0.ageMilliseconds / 1_000 } == 32)
    }

    @Test func `a key that keeps failing is stuck, although an older job is still running`() throws
    {
        let harness = NodeHarness.stream()
        harness.addConsumer(more: #""ack_wait":600000000000,"metadata":{"wiber.key":"subject"}"#)
        harness.store(letters: "abb")
        let worker = Worker(harness, on: 0)
        worker.take()
        for _ in 0..<12 {
            worker.take()
            worker.reply("-NAK")
            harness.run(for: .seconds(5))
        }
        let activity = try harness.explained().activity
        #expect(activity?.isStuck == true && activity?.oldestUnacked?.sequence == 2)
    }

    @Test func `a long job with progress reports is not stuck`() throws {
        let harness = NodeHarness.stream()
        harness.addConsumer(more: #""max_ack_pending":1"#)
        harness.add(2)
        let worker = Worker(harness, on: 0)
        worker.take()
        for _ in 0..<3 {
            worker.reply("+WPI")
            harness.run(for: .seconds(20))
            let info = try harness.explained()
            #expect(info.condition == .workerBusy && info.activity?.isStuck == false)
        }
    }

    @Test func `a queue group is busy while it acknowledges, and stuck once it stops`() throws {
        let harness = NodeHarness.stream()
        let worker = Worker(harness, on: 0)
        worker.send("SUB out g 2\r\n")
        harness.addConsumer(
            more: #""deliver_subject":"out","deliver_group":"g","max_ack_pending":1,"#
                + #""ack_wait":60000000000"#
        )
        harness.add(4)
        #expect(worker.waitForMessages(1))
        worker.reply("+ACK")
        #expect(worker.waitForMessages(2))
        #expect(try harness.explained().condition == .workerBusy)
        harness.run(for: .seconds(61))
        let info = try harness.explained()
        #expect(info.condition == .ackPendingFull && info.activity?.isStuck == true)
        #expect(info.explanation.hasPrefix("Message 2 was delivered 2 times"))
    }

    @Test(arguments: [1, 1_000])
    func `a job within a long ack wait is not stuck, whether or not it blocks others`(
        ackPendingMax: Int
    ) throws {
        let harness = NodeHarness.stream()
        harness.addConsumer(more: #""ack_wait":300000000000,"max_ack_pending":\#(ackPendingMax)"#)
        harness.add(2)
        Worker(harness, on: 0).take()
        harness.run(for: .seconds(290))
        let info = try harness.explained()
        #expect(info.condition == (ackPendingMax == 1 ? .ackPendingFull : .workerBusy))
        #expect(info.activity?.isStuck == false)
        harness.run(for: .seconds(15))
        #expect(try harness.explained().activity?.isStuck == true)
    }

    @Test func `an idle or paused consumer is not stuck, even after a new message`() throws {
        let harness = NodeHarness.stream()
        harness.addConsumer()
        harness.run(for: .seconds(35))
        harness.add(1)
        #expect(try harness.explained().activity?.isStuck == false)
        harness.run(for: .seconds(33))
        #expect(try harness.explained().activity?.isStuck == true)
        harness.consumerAPI("PAUSE.S.C", #"{"pause_until":"2200-01-01T00:00:00Z"}"#)
        #expect(try harness.explained().activity?.isStuck == false)
        harness.consumerAPI("PAUSE.S.C")
        #expect(try harness.explained().activity?.isStuck == false)
    }

    @Test(arguments: [#""max_ack_pending":1"#, #""metadata":{"wiber.key":"subject"}"#])
    func `a failing message that blocks the rest is named within seconds`(setting: String) throws {
        let harness = NodeHarness.stream()
        harness.addConsumer(more: setting)
        harness.add(3)
        let worker = Worker(harness, on: 0)
        worker.pull("100")
        for count in 1...6 {
            #expect(worker.waitForMessages(count))
            worker.reply("-NAK 1s")
        }
        harness.run(for: .milliseconds(500))
        let info = try harness.explained()
        #expect(info.activity?.isStuck == true && info.activity?.oldestUnacked?.isBlocking == true)
        #expect(info.explanation.hasPrefix("Message 1 was delivered 6 times"))
        #expect(harness.consumerAPI("MSG.TERMINATE.S.C.1").contains(#""success":true"#))
        #expect(worker.waitForMessages(7) && worker.sequences.last == 2)
        #expect(try harness.explained().activity?.isStuck == false)
    }

    // MARK: Trends

    @Test(arguments: [#""max_deliver":-1"#, #""filter_subject":"s.a""#])
    func `a backlog grows and drains without anybody asking`(setting: String) throws {
        let harness = NodeHarness.stream()
        harness.addConsumer(more: setting)
        #expect(try harness.explained().activity?.trend == .unknown)
        for _ in 0..<14 {
            harness.add(4)
            harness.run(for: .seconds(1))
        }
        var activity = try #require(harness.explained().activity)
        #expect(activity.trend == .growing && activity.drainMilliseconds == nil)
        #expect((3_000...4_500).contains(activity.arrivalRate) && activity.ackRate == 0)
        let worker = Worker(harness, on: 0)
        for _ in 0..<26 {
            worker.take()
            worker.reply("+ACK")
            harness.run(for: .seconds(1))
        }
        activity = try #require(harness.explained().activity)
        #expect(activity.trend == .shrinking && !activity.isStuck)
        #expect((27_000...34_000).contains(activity.drainMilliseconds ?? 0))
    }

    @Test func `a burst is no trend`() throws {
        let harness = NodeHarness.stream()
        harness.addConsumer()
        harness.run(for: .seconds(12))
        harness.add(50)
        for _ in 0..<16 {
            #expect(try harness.explained().activity?.trend == .steady)
            harness.run(for: .seconds(2))
        }
    }

    // MARK: Unacknowledged messages

    @Test func `the list has pages, subjects and states`() throws {
        let harness = NodeHarness.stream()
        harness.addConsumer()
        harness.add(5)
        let worker = Worker(harness, on: 0)
        for verdict in ["+ACK", "+WPI", "-NAK 1h", "?"] {
            worker.take()
            worker.reply(verdict)
        }
        harness.run(for: .seconds(2))
        let first = try harness.unacked(#"{"limit":2,"subjects":true}"#)
        #expect(first.total == 3 && first.next == 4 && first.messages.map(\.sequence) == [2, 3])
        #expect(first.messages.map(\.state) == [.inProgress, .delayed])
        #expect(first.messages.allSatisfy { $0.subject == "s.a" && $0.ageMilliseconds >= 2_000 })
        #expect(first.messages.last?.nextAttemptMilliseconds ?? 0 > 3_500_000)
        let last = try harness.unacked(#"{"from":4}"#)
        #expect(last.next == 0 && last.messages.map(\.state) == [.inFlight])
        #expect(harness.consumerAPI("UNACKED.S.C", #"{"limit":257}"#).contains("limit must be"))
    }

    @Test func `a retry and a termination survive a failover`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        _ = harness.streams("CREATE.D", #"{"name":"D","num_replicas":3}"#)
        harness.addConsumer(more: #""ack_wait":3600000000000,"metadata":{"wiber.dlq":"D"}"#)
        harness.add(4)
        let leader = try #require(harness.leader("S"))
        let other = (leader + 1) % 3
        let worker = Worker(harness, on: other)
        for _ in 0..<3 { worker.take() }
        for subject in ["MSG.RETRY.S.C.2", "MSG.TERMINATE.S.C.1"] {
            #expect(harness.consumerAPI(subject, at: other).contains(#""success":true"#))
        }
        harness.kill(leader)
        #expect(harness.run(within: .seconds(20)) { harness.messages("D", other).count == 1 })
        harness.run(for: .seconds(3))
        let page = try harness.unacked(#"{"subjects":true}"#, at: other)
        #expect(
            page.messages.map(\.sequence) == [2, 3]
                && page.messages.map(\.state) == [.due, .inFlight]
        )
        #expect(page.messages.allSatisfy { $0.isAgeMinimum && $0.subject == "s.a" })
        let info = try harness.explained(at: other)
        #expect(info.condition == .workerBusy && info.activity?.isStuck == false)
        worker.take()
        #expect(worker.sequences.last == 2)
    }

    @Test func `a message that is not pending, or has no delivery left, is refused`() {
        let harness = NodeHarness.stream()
        harness.addConsumer(more: #""max_deliver":1"#)
        harness.add(2)
        Worker(harness, on: 0).take()
        #expect(harness.consumerAPI("MSG.RETRY.S.C.1").contains("max_deliver"))
        #expect(harness.consumerAPI("MSG.TERMINATE.S.C.1").contains(#""success":true"#))
        for subject in ["MSG.TERMINATE.S.C.1", "MSG.TERMINATE.S.C.2", "MSG.RETRY.S.C.99"] {
            #expect(harness.consumerAPI(subject).contains("does not wait for an acknowledgement"))
        }
        for subject in ["MSG.RETRY.S.C", "MSG.RETRY.S.C.0", "MSG.RETRY.S.C.18446744073709551615"] {
            #expect(harness.consumerAPI(subject).contains("must end with the sequence"))
        }
    }

    @Test func `a user needs the permissions to acknowledge, and to read subjects`() {
        let harness = NodeHarness.stream()
        harness.addConsumer()
        harness.add(1)
        Worker(harness, on: 0).take()
        var permissions = Permissions()
        permissions.publish = .allowing(["$JS.API.>"])
        permissions.subscribe = .allowing(denying: "s.a")
        harness.restrict(permissions)
        let bob = harness.logIn("bob")
        for verb in ["RETRY", "TERMINATE"] {
            #expect(harness.call(bob, "CONSUMER.MSG.\(verb).S.C.1").contains("$JS.ACK.S.C.>"))
        }
        let refusal = harness.call(bob, "CONSUMER.UNACKED.S.C", #"{"subjects":true}"#)
        #expect(refusal.contains("Permissions Violation"))
        let list = harness.call(bob, "CONSUMER.UNACKED.S.C")
        #expect(list.contains("in_flight") && !list.contains("s.a"))
    }
}

extension Worker {
    /// Pulls one message.
    func take() {
        let count = ackSubjects.count
        pull("1")
        #expect(waitForMessages(count + 1))
    }

    /// Answers the last delivery.
    func reply(_ verdict: String) {
        send("PUB \(ackSubjects.last ?? "none") \(verdict.utf8.count)\r\n\(verdict)\r\n")
    }
}

extension NodeHarness {
    func add(_ count: Int) {
        for _ in 0..<count { #expect(publish(node: 0, "s.a", "x") != nil) }
    }

    func explained(at nodeIndex: Int = 0) throws -> ConsumerInfo {
        let json = consumerAPI("INFO.S.C", #"{"wiber_explain":true}"#, at: nodeIndex)
        return try ConsumerInfo(json: Array(json.utf8))
    }

    fileprivate func unacked(_ query: String, at nodeIndex: Int = 0) throws -> UnackedPage {
        try UnackedPage.table.decode(Array(consumerAPI("UNACKED.S.C", query, at: nodeIndex).utf8))
    }
}
