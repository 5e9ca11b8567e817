import TestDisk
import Testing
import WiberAuth
import WiberBase
import WiberConsumer
import WiberReplica
import WiberTopic

@testable import WiberNode
@testable import WiberRepair
@testable import WiberShardContext

@Suite("Erasure of the copies of a message")
struct CopyErasureTests {
    private static let secret = "the-secret-that-nobody-may-find"

    @Test func `an erasure through a follower reaches a delay queue with another leader`() {
        let harness = cluster()
        #expect(holders(harness).count == 3)
        #expect(erase(1, in: "S", harness, at: 2) == .done)
        expectErased(harness)
        #expect(erase(1, in: "S", harness, at: 2) == .done)
        #expect(count("DELAYED_S", harness) == 1)
    }

    @Test(arguments: [0, 1], [0, 1, 50, 150, 300] as [UInt64])
    func `an erasure that a leader's death interrupts can be repeated`(
        victim: Int,
        milliseconds: UInt64
    ) {
        let harness = cluster()
        harness.handle(2, .admin(7, .erase(topic: "S", Sequence(1))))
        harness.run(for: .milliseconds(milliseconds))
        harness.cutPower(victim)
        harness.run(for: .seconds(12))
        harness.start(victim)
        #expect(harness.run { harness.isSettled("S") && harness.isSettled("DELAYED_S") })
        // A message that is gone needs no second command, because the queue goes first.
        if count("S", harness) == 1 { #expect(erase(1, in: "S", harness, at: 2) == .done) }
        expectErased(harness)
    }

    @Test func `the erasure of a deleted message reaches the delay queue`() {
        let harness = single()
        #expect(harness.run { count("S", harness) == 1 })
        #expect(harness.administer(at: 0, .remove(topic: "S", Sequence(1))) == .done)
        #expect(!holders(harness).isEmpty)
        #expect(erase(1, in: "S", harness) == .done)
        expectErased(harness)
    }

    @Test func `an erasure reaches the forms before each rescheduling, in any segment`() {
        let harness = single(delay: "1h")
        // This erasure closes the segment with the first form.
        publish("other", "Wiber-Delay: 1h", to: harness)
        #expect(erase(3, in: "DELAYED_S", harness) == .done)
        publish(Self.secret, "Wiber-Delay: 2h", "Wiber-Replaces: 2", to: harness)
        publish(Self.secret, "Wiber-Delay: 3h", "Wiber-Replaces: 4", to: harness)
        let response = harness.streams("MSG.DELETE.DELAYED_S", #"{"seq":5}"#)
        #expect(response.contains(#""success":true"#))
        expectErased(harness)
        #expect(count("DELAYED_S", harness) == 1)
    }

    @Test func `an erasure by ID after the due time names the copy in the topic`() {
        let harness = single()
        #expect(harness.run { count("S", harness) == 1 && count("DELAYED_S", harness) == 1 })
        #expect(warning(erase(2, in: "DELAYED_S", harness)).contains("`wiber topic rmm S "))
        #expect(harness.streams("MSG.DELETE.DELAYED_S", #"{"seq":2}"#).contains("err_code"))
        #expect(harness.streams("MSG.DELETE.S", #"{"seq":1}"#).contains(#""success":true"#))
        expectErased(harness)
    }

    @Test func `a canceled message can be erased by its ID`() {
        let harness = single(delay: "1h")
        #expect(harness.administer(at: 0, .remove(topic: "DELAYED_S", Sequence(2))) == .done)
        #expect(warning(erase(2, in: "DELAYED_S", harness)).contains("no longer waiting"))
        expectErased(harness)
    }

    @Test func `an erasure names the runs of schedules, which it does not reach`() {
        let harness = NodeHarness.stream(#""allow_msg_schedules":true"#)
        harness.store(letters: "ab")
        #expect(warning(erase(1, in: "S", harness)).contains("a schedule and its runs"))
        #expect(harness.streams("MSG.DELETE.S", #"{"seq":2}"#).contains(#""wiber_warning":"#))
    }

    @Test func `a standby repeats the erasure of all deleted messages`() {
        var primary = CopyPositions()
        let standby = ErasureList(primary)
        let changes = standby.changes(erasing: Sequence(1), through: Sequence(9), at: Timestamp(1))
        for (key, position) in changes { primary[key] = position }
        #expect(standby.missing(from: ErasureList(primary)) == [Sequence(1)..<Sequence(10)])
    }

    // MARK: Dead letters

    @Test(arguments: ["S", "D"])
    func `an erasure reaches a dead letter and its original from either side`(topic: String) {
        let harness = withLetters(nodes: 3)
        #expect(holders(harness).count == 3)
        #expect(erase(2, in: topic, harness, at: 2) == .done)
        expectErased(harness)
        #expect(count("S", harness) == 1 && count("D", harness) == 1)
    }

    @Test(arguments: ["S", "D"])
    func `an erasure warns about the error that a worker has reported`(topic: String) {
        let harness = withLetters(answer: "+TERM invalid card")
        #expect(warning(erase(2, in: topic, harness)).contains("worker's error"))
    }

    @Test func `an erasure spares the letter of another message with the same payload`() {
        let harness = withLetters(first: Self.secret)
        #expect(erase(2, in: "S", harness) == .done)
        #expect(count("S", harness) == 1 && count("D", harness) == 1)
    }

    @Test func `an erasure finds a letter on disk whose consumer is deleted`() {
        let harness = withLetters()
        #expect(!harness.consumerAPI("DELETE.S.C").contains("err_code"))
        // This erasure moves the entries of both topics to segments.
        #expect(erase(1, in: "S", harness) == .done)
        harness.run(for: .seconds(5))
        harness.kill(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
        #expect(erase(2, in: "S", harness) == .done)
        expectErased(harness)
    }

    @Test func `an erasure finds a second letter after a restore has swapped the groups`() throws {
        let old = NodeHarness.stream()
        old.stream("D", #""num_replicas":1"#)
        old.store(letters: "abc")
        publish(Self.secret, to: old)
        let settings = #""deliver_policy":"last","metadata":{"wiber.dlq":"D"}"#
        for (earlier, name) in ["billing", "shipping"].enumerated() {
            old.addConsumer(name, more: settings)
            let worker = Worker(old, on: 0)
            worker.pull("1", from: name)
            try #require(worker.waitForMessages(1))
            worker.send("PUB \(worker.ackSubjects[0]) 5\r\n+TERM\r\n")
            #expect(old.run { count("D", old) == UInt64(earlier + 1) })
        }
        let harness = NodeHarness(nodes: 1)
        #expect(harness.becomesReady(0))
        for name in ["D", "S"] { try harness.restore(old.backUp(name, at: 0), as: name, at: 0) }
        #expect(erase(1, in: "D", harness) == .done)
        expectErased(harness)
        #expect(count("S", harness) == 3 && count("D", harness) == 0)
    }

    @Test(arguments: ["S", "D"])
    func `an erasure reaches an original that a work queue has deleted`(topic: String) {
        let harness = withLetters(source: #""retention":"workqueue""#)
        #expect(harness.run { count("S", harness) == 0 })
        let outcome = erase(2, in: topic, harness)
        #expect(topic == "D" ? outcome == .done : warning(outcome).contains("was redriven"))
        expectErased(harness)
        #expect(count("D", harness) == 1)
    }

    @Test(arguments: [("S", 2), ("S", 4), ("D", 4)] as [(String, UInt64)])
    func `an erasure reaches all forms of a redriven message`(topic: String, sequence: UInt64) {
        let harness = withLetters()
        let response = harness.streams("REDRIVE.D", #"{"stream_name":"S","consumer_name":"C"}"#)
        #expect(response.number(of: "redriven") == 2)
        terminateTwo(harness)
        // A redrive drops the facts of the first death, which may have included an error.
        #expect(warning(erase(sequence, in: topic, harness)).hasPrefix("The text of a worker's"))
        expectErased(harness)
        #expect(count("S", harness) == 2 && count("D", harness) == 1)
    }

    @Test(arguments: [0, 1], [0, 2, 10, 50, 150] as [UInt64])
    func `an erasure of a letter that a leader's death interrupts can be repeated`(
        victim: Int,
        milliseconds: UInt64
    ) {
        let harness = withLetters(nodes: 3)
        harness.handle(2, .admin(7, .erase(topic: "S", Sequence(2))))
        harness.run(for: .milliseconds(milliseconds))
        harness.cutPower(victim)
        harness.run(for: .seconds(12))
        harness.start(victim)
        #expect(harness.run { harness.isSettled("S") && harness.isSettled("D") })
        // A message that is gone needs no second command, because its letter goes first.
        if count("S", harness) == 2 { #expect(erase(2, in: "S", harness, at: 2) == .done) }
        expectErased(harness)
    }

    @Test func `an erasure fails and keeps the message if its letter may not be deleted`() {
        let harness = withLetters(target: #","deny_delete":true"#)
        #expect(erase(2, in: "S", harness)?.refusal?.contains("topic D has deny_delete") == true)
        #expect(harness.streams("MSG.DELETE.S", #"{"seq":2}"#).contains("err_code"))
        #expect(count("S", harness) == 2 && count("D", harness) == 2)
    }

    @Test func `an erasure needs the permission to delete in each topic that has a copy`() {
        let harness = withLetters()
        func run(_ command: AdminCommand, denying topic: String) -> AdminOutcome? {
            let rules = ["$JS.API.STREAM.MSG.DELETE.\(topic)"].compactMap { SubjectRule($0) }
            let permissions = Permissions(publish: SubjectRules(deny: rules))
            return harness.administer(at: 0, .restricted(permissions, command))
        }
        let command = AdminCommand.erase(topic: "S", Sequence(2))
        #expect(run(command, denying: "D")?.refusal?.contains("MSG.DELETE.D") == true)
        let payload = Array(#"{"seq":2}"#.utf8)
        _ = run(.jetStream(subject: "STREAM.MSG.DELETE.S", payload: payload), denying: "D")
        #expect(count("S", harness) == 2 && count("D", harness) == 2)
        #expect(run(command, denying: "other") == .done)
        expectErased(harness)
    }

    // MARK: MQTT

    @Test(arguments: ["S", "$MQTT_msgs", "$MQTT_rmsgs"])
    func `an erasure reaches all stored copies of an MQTT publish`(topic: String) {
        let harness = NodeHarness.mqtt()
        harness.stream("S", #""subjects":["s.>"],"num_replicas":3"#)
        Device("absent", harness).connect(to: 0).subscribe("s/#").disconnect()
        let writer = harness.device("writer")
        writer.publish("s/a", "other", retain: true)
        writer.publish("s/b", Self.secret, retain: true)
        let topics = ["S", "$MQTT_msgs", "$MQTT_rmsgs"]
        #expect(harness.run { topics.allSatisfy { count($0, harness) == 2 } })
        #expect(erase(2, in: topic, harness, at: 2) == .done)
        expectErased(harness)
        #expect(topics.allSatisfy { count($0, harness) == 1 })
    }

    @Test(arguments: [0, 1] as [UInt8])
    func `an erasure reaches MQTT's deleted copies, and spares a later publish`(qos: UInt8) {
        let harness = NodeHarness.mqtt(nodes: 1)
        harness.stream("S", #""subjects":["s.>"]"#)
        let device = harness.device("device").subscribe("s/#")
        device.publish("s/a", Self.secret, qos: qos, retain: true)
        device.publish("s/a", "newer", qos: qos, retain: true)
        #expect(harness.run { count("S", harness) == 2 })
        #expect(erase(1, in: "S", harness) == .done)
        expectErased(harness)
        #expect(count("$MQTT_rmsgs", harness) == 1)
    }

    @Test func `an erasure reaches a topic that no longer captures the MQTT publish's subject`() {
        let harness = NodeHarness.mqtt(nodes: 1)
        harness.stream("S", #""subjects":["s.>"]"#)
        harness.device("device").publish("s/a", Self.secret, retain: true)
        #expect(harness.run { count("S", harness) == 1 && count("$MQTT_rmsgs", harness) == 1 })
        harness.stream("S", #""subjects":["other.>"]"#, verb: "UPDATE")
        #expect(erase(1, in: "$MQTT_rmsgs", harness) == .done)
        expectErased(harness)
    }

    // MARK: Helpers

    /// Returns nodes where the secret is message 2 of `S`, which n1 leads, and letter 2 of `D`.
    ///
    /// In a cluster, n2 leads `D`.
    private func withLetters(
        nodes: Int = 1,
        first: String = "other",
        source: String = "",
        target: String = "",
        answer: String = "+TERM"
    ) -> NodeHarness {
        let harness = NodeHarness.stream(nodes: nodes, replicas: nodes, source)
        harness.stream("D", #""num_replicas":\#(nodes)\#(target)"#)
        #expect(harness.run { harness.isSettled("D") })
        if nodes > 1 {
            #expect(harness.administer(at: 0, .transfer(topic: "S", node: "n1")) == .done)
            #expect(harness.administer(at: 0, .transfer(topic: "D", node: "n2")) == .done)
        }
        #expect(!harness.addConsumer(more: #""metadata":{"wiber.dlq":"D"}"#).contains("err_code"))
        for payload in [first, Self.secret] { publish(payload, "Region: eu", to: harness) }
        terminateTwo(harness, with: answer)
        return harness
    }

    /// Makes dead letters of the next two messages, in order, while `D` is empty.
    private func terminateTwo(_ harness: NodeHarness, with answer: String = "+TERM") {
        let worker = Worker(harness, on: 0)
        worker.pull("2")
        #expect(worker.waitForMessages(2))
        for (earlier, subject) in worker.ackSubjects.enumerated() {
            worker.send("PUB \(subject) \(answer.utf8.count)\r\n\(answer)\r\n")
            #expect(harness.run { count("D", harness) == UInt64(earlier + 1) })
        }
        harness.run(for: .milliseconds(500))
    }

    /// Returns a node whose secret has the ID 2, behind a message that keeps the queue's files.
    private func single(delay: String = "1s") -> NodeHarness {
        let harness = NodeHarness.stream()
        publish("later", "Wiber-Delay: 1h", to: harness)
        publish(Self.secret, "Wiber-Delay: \(delay)", to: harness)
        return harness
    }

    /// Returns a cluster whose secret was just due; n1 leads the topic, and n2 its queue.
    private func cluster() -> NodeHarness {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        publish("later", "Wiber-Delay: 1h", to: harness)
        #expect(harness.run { harness.isSettled("DELAYED_S") })
        #expect(harness.administer(at: 0, .transfer(topic: "S", node: "n1")) == .done)
        #expect(harness.administer(at: 0, .transfer(topic: "DELAYED_S", node: "n2")) == .done)
        publish(Self.secret, "Wiber-Delay: 1s", to: harness)
        #expect(harness.run { count("S", harness) == 1 })
        return harness
    }

    private func publish(_ payload: String, _ headers: String..., to harness: NodeHarness) {
        let client = harness.natsClient(0)
        let block = "NATS/1.0\r\n" + headers.map { $0 + "\r\n" }.joined() + "\r\n"
        let size = block.utf8.count
        let head = "HPUB s.a ack.\(client.name) \(size) \(size + payload.utf8.count)\r\n"
        harness.send(client, Array((head + block + payload + "\r\n").utf8))
        #expect(harness.run { !client.messages.isEmpty })
        #expect(client.replies.last?.contains("err_code") == false)
    }

    private func erase(
        _ sequence: UInt64,
        in topic: String,
        _ harness: NodeHarness,
        at nodeIndex: Int = 0
    ) -> AdminOutcome? {
        harness.administer(at: nodeIndex, .erase(topic: topic, Sequence(sequence)))
    }

    private func warning(_ outcome: AdminOutcome?) -> String {
        if case .doneWithWarning(let text) = outcome { text } else { "" }
    }

    /// Returns the number of messages that the first node has applied.
    private func count(_ topic: String, _ harness: NodeHarness) -> UInt64? {
        guard let core = harness.machines[0].core, let slot = core.slotOfName[Array(topic.utf8)]
        else { return nil }
        return core.groups[slot].topic.liveMessages
    }

    /// Returns the names of the nodes that have the secret in any file.
    private func holders(_ harness: NodeHarness) -> [String] {
        let files = harness.files(with: Self.secret)
        return harness.machines.map(\.name).filter { name in
            files.contains { $0.hasPrefix(name + "/") }
        }
    }

    private func expectErased(_ harness: NodeHarness) {
        harness.run(for: .seconds(1))
        let isDone = harness.run(within: .seconds(60)) {
            harness.machines.allSatisfy { machine in
                machine.core.map { $0.inspector.erasures == 0 && !$0.repair.eraser.isErasing }
                    ?? true
            }
        }
        #expect(isDone)
        #expect(holders(harness) == [])
    }
}
