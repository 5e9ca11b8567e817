import Testing
import WiberBase

@testable import WiberConsumer

@Suite struct FairQueueTests {
    private let rig = Rig()

    /// Creates a consumer with settings such as `key.rate=2`, and with a key unless it is `keyless`.
    private func create(_ settings: String..., keyless: Bool = false) {
        rig.create { configuration in
            if !keyless { configuration.metadata["wiber.key"] = "subject" }
            for parts in settings.map({ $0.split(separator: "=") }) {
                configuration.metadata[ByteString("wiber." + parts[0])] = ByteString(
                    String(parts[1])
                )
            }
        }
    }

    private func publish(_ subject: String, times: Int) {
        for _ in 0..<times { rig.publish(subject) }
    }

    /// Returns the subjects of the deliveries that `action` causes.
    private func subjects(during action: () -> Void) -> [String] {
        let count = rig.host.deliveries.count
        action()
        return rig.host.deliveries[count...].compactMap {
            rig.host.messages[$0.delivery.sequence.rawValue]?.subject
        }
    }

    private func pull(_ batch: UInt64) -> String {
        subjects { rig.pull(batch) }.joined(separator: " ")
    }

    /// Acknowledges all deliveries so far, and forgets them.
    private func acknowledgeAll() {
        for (_, delivery, _) in rig.host.deliveries {
            _ = rig.dispatcher.acknowledge(.ack, of: delivery, rig.host)
        }
        rig.host.deliveries = []
    }

    /// Takes all messages, and returns their sequences.
    private func drain() -> [UInt64] {
        var sequences: [UInt64] = []
        while !rig.pull(100).isEmpty {
            sequences += rig.host.deliveries.map(\.delivery.sequence.rawValue)
            acknowledgeAll()
        }
        return sequences
    }

    private var report: KeyReport { rig.dispatcher.keyReport(rig.host) }

    // MARK: Turns

    @Test func `a key behind a long backlog is served at once, and the backlog costs little`()
        throws
    {
        create()
        publish("big", times: 40_000)
        rig.run()
        let reads = rig.host.keyReads
        rig.publish("small")
        #expect(pull(10) == "big small")
        #expect(rig.host.keyReads == reads + 1)
        #expect(rig.info.pending == 39_999)
        #expect(rig.loggedBytes < 1_000)
        #expect(rig.dispatcher.memoryBytes < 120_000)
    }

    @Test func `keys take turns, up to their limit on messages in flight`() {
        create("key.in_flight=3")
        publish("a", times: 5)
        rig.publish("b", "b", "c")
        #expect(pull(100) == "a b c a b a")
        #expect(rig.info.condition == .keysBusy(held: 2))
        rig.ack(2)
        #expect(pull(100) == "a")
    }

    @Test func `a key that collides with another under FNV-1a has its own turns and limit`() {
        let (flooder, victim) = ("gMPflVXtwGDXbIhP73TX", "LtHf1prlU1bCeYZEdqWf")
        create()
        rig.publish(flooder, flooder, victim)
        #expect(pull(10) == "\(flooder) \(victim)")
    }

    @Test func `a key whose messages keep failing gets no more turns than the others`() {
        create("key.in_flight=unlimited")
        publish("bad", times: 3)
        #expect(pull(3) == "bad bad bad")
        for sequence: UInt64 in 1...3 { rig.ack(sequence, .nak(delay: 0)) }
        rig.publish("a", "a", "b")
        #expect(pull(100) == "bad a b bad a bad")
    }

    @Test func `redeliveries go on while max_ack_pending is reached`() {
        rig.create { ($0.metadata["wiber.key"], $0.ackPendingMax) = ("subject", 2) }
        rig.publish("a", "b", "c")
        #expect(pull(2) == "a b")
        rig.ack(2, .nak(delay: 0))
        #expect(pull(5) == "b")
        #expect(report.largest.map(\.limit) == [.ackPending])
    }

    @Test(arguments: [false, true])
    func `queues that are refilled from the log keep the order of each key`(
        hasPriorities: Bool
    ) throws {
        rig.host.hasSpareMemory = false
        create("priorities=\(hasPriorities)")
        var random = RandomSource(seed: 1)
        for _ in 0..<3_000 {
            let key = min(random.below(20), random.below(20))
            rig.publish("k\(key)" + ["", "!", "?"][Int(random.below(3))])
        }
        rig.pull(7)
        try rig.failOver()
        let sequences = rig.host.deliveries.map(\.delivery.sequence.rawValue)
        acknowledgeAll()
        let all = sequences + drain()
        #expect(all.sorted() == Array(1...3_000))
        let byKey = Dictionary(grouping: all) { rig.host.messages[$0]?.subject.filter(\.isNumber) }
        #expect(byKey.values.allSatisfy { $0 == $0.sorted() })
        #expect(report == KeyReport())
    }

    @Test func `a run of messages without a key is reported, also when they are done`() {
        create()
        publish("-", times: 5)
        rig.run()
        #expect(drain().count == 5)
        #expect(rig.info.keyless == 5)
        rig.publish("a")
        publish("-", times: 99)
        rig.run()
        #expect(rig.info.keyless == 0)
        rig.publish("-")
        rig.run()
        #expect(rig.info.keyless == 100)
    }

    @Test func `a consumer with only priorities misses no key`() {
        create("priorities=true", keyless: true)
        publish("-", times: 5)
        rig.run()
        #expect(rig.info.keyless == 0)
    }

    @Test func `without space for further keys, the rest waits in log order, and that is reported`()
    {
        rig.host.hasSpareMemory = false
        create()
        for key in 0..<1_030 { rig.publish("k\(key)") }
        rig.run()
        #expect(rig.info.unscheduled == 6)
        #expect(report.isFull && report.unread == 6 && report.count == 1_024)
        #expect(drain() == Array(1...1_030))
        #expect(rig.info.unscheduled == 0)
    }

    @Test func `the memory for many keys is released once they are gone`() {
        create()
        for key in 0..<6_000 { rig.publish("k\(key)") }
        rig.run()
        #expect(rig.dispatcher.memoryBytes > 1_000_000)
        #expect(drain().count == 6_000)
        #expect(rig.dispatcher.memoryBytes < 120_000)
    }

    @Test func `a purge releases the exhausted memory of its keys, although one is paused`() {
        create()
        var limits = KeyLimits()
        limits.isPaused = true
        rig.dispatcher.setLimits(limits, of: "k0", at: rig.host.now)
        for key in 0..<6_000 { rig.publish("k\(key)") }
        rig.run()
        rig.host.hasMemory = false
        rig.delete(2..<6_001)
        rig.run()
        #expect(rig.dispatcher.memoryBytes < 120_000)
    }

    @Test
    func `with many keys, each round follows the log, and a new key goes before the next round`() {
        create("key.in_flight=unlimited")
        for key in Array(0..<2_048) + (0..<2_048).reversed() { rig.publish("k\(key)") }
        rig.pull(1_023)
        rig.publish("new")
        let order = drain()
        #expect(order.prefix(2_049) == Array(1...2_048)[...] + [4_097])
        #expect(zip(order, order.dropFirst()).count { $0 > $1 } <= 3)
    }

    @Test func `a request with a byte limit reserves only what fits, and leaves nothing reserved`()
        throws
    {
        create("priorities=true", "key.in_flight=50")
        publish("a?", times: 40)
        #expect(subjects { rig.pull(1_000_000) { $0.bytesMax = 350 } }.count == 3)
        #expect(rig.dispatcher.progress.open.count == 3 && report.largest.first?.inFlight == 3)
        try rig.flush()
        #expect(rig.log["C"]?.progress.allRuns == rig.dispatcher.progress.allRuns)
        rig.publish("b!")
        #expect(pull(1) == "b!")
        #expect(rig.pull(1) == ["s4/c5/d1/p36"])
    }

    @Test func `a worker that stands by causes no reservations`() {
        rig.create {
            $0.metadata["wiber.rate"] = "1000"
            ($0.priority.policy, $0.priority.groups) = (.overflow, ["g"])
        }
        publish("a", times: 50)
        rig.pull(40) { ($0.group, $0.pendingMin) = ("g", 1_000) }
        #expect(rig.pull(2) { $0.group = "g" }.count == 2)
        #expect(rig.dispatcher.progress.open.count == 2)
    }

    @Test func `turns whose messages were never sent are undone, and count for no limit`() throws {
        rig.create {
            $0.metadata = ["wiber.key": "subject", "wiber.key.in_flight": "3"]
            $0.ackPendingMax = 4
        }
        for _ in 0..<4 { rig.publish("a", "b", "c", "d", "e") }
        rig.commitsAtOnce = false
        rig.pull(10, to: "gone") { _ in }
        rig.host.reaches["gone"] = Reach.none
        try rig.commit()
        rig.commitsAtOnce = true
        #expect(rig.run().isEmpty && rig.dispatcher.progress.open.isEmpty)
        #expect(pull(100) == "a b c d")
    }

    @Test func `a standby's page ends inside a consumer with too many waiting messages`() {
        var consumer = StoredConsumer(
            ConsumerDefinition(id: 1, configuration: .init(), created: .zero, start: Sequence(1))
        )
        func fitsOnePage(words: Range<UInt64>) -> Bool {
            for word in words { consumer.progress.waiting.insert(0b101, inWord: word) }
            consumer.progress.marks.cursor = Sequence(word: words.upperBound)
            var state = ConsumerState()
            state.insert(consumer)
            return state.page(from: "").end.isEmpty
        }
        #expect(fitsOnePage(words: 1..<13_000))
        #expect(!fitsOnePage(words: 13_000..<14_000))
    }

    // MARK: Rates

    @Test func `a key's rate holds back only that key, and also counts redeliveries`() {
        create("key.in_flight=unlimited", "key.rate=2/s")
        publish("a", times: 4)
        rig.publish("b")
        #expect(pull(100) == "a b a")
        #expect(rig.info.condition == .throttled)
        #expect(report.largest.map(\.limit) == [.keyRate])
        rig.ack(1, .nak(delay: 0))
        rig.pull(100) { _ in }
        #expect(rig.wait(milliseconds: 499).isEmpty)
        #expect(rig.wait(milliseconds: 1) == ["s1/c4/d2/p2"])
        #expect(rig.wait(milliseconds: 999).count == 1)
    }

    @Test func `a key cannot escape its rate by running empty`() {
        create("key.rate=1/m")
        rig.publish("a")
        #expect(pull(1) == "a")
        acknowledgeAll()
        rig.run()
        rig.publish("a")
        #expect(pull(1) == "")
        rig.wait(milliseconds: 60_000)
        #expect(pull(1) == "a")
    }

    @Test(arguments: [false, true])
    func `the consumer's rate holds, and a new leader allows one more burst`(keyless: Bool) throws {
        create("rate=10", "key.in_flight=unlimited", keyless: keyless)
        publish("a", times: 100)
        #expect(rig.pull(100).count == 10)
        #expect(rig.info.condition == .throttled && rig.info.waiting == 0)
        rig.pull(100) { _ in }
        #expect(rig.wait(milliseconds: 2_000).count == 20)
        try rig.flush()
        try rig.failOver()
        #expect(rig.pull(100).count == 10)
    }

    @Test
    func `a consumer's rate reserves nothing early, so a new key does not wait for a whole batch`()
    {
        create("rate=1", "key.in_flight=unlimited")
        publish("big", times: 50)
        rig.pull(50) { _ in }
        rig.publish("small")
        #expect(subjects { rig.wait(milliseconds: 2_000) } == ["small", "big"])
    }

    @Test func `other limits apply at once, without reading the backlog again`() {
        create("key.rate=1/h")
        publish("a", times: 100)
        #expect(pull(9) == "a")
        let reads = rig.host.keyReads
        var settings = rig.dispatcher.configuration
        settings.metadata["wiber.key.in_flight"] = "3"
        rig.dispatcher.update(settings, rig.host)
        #expect(pull(9) == "")
        settings.metadata["wiber.key.rate"] = "5/s"
        rig.dispatcher.update(settings, rig.host)
        #expect(pull(9) == "a a")
        #expect(rig.host.keyReads == reads)
    }

    // MARK: Priorities

    @Test func `higher levels go first, and leave every tenth turn to lower ones`() {
        create("priorities=true", keyless: true)
        for subject in ["-?", "-", "-!"] { publish(subject, times: 200) }
        let first = subjects { rig.pull(100) }
        #expect(first.firstIndex { $0 != "-!" } == 9)
        #expect(["-!", "-", "-?"].map { level in first.count { $0 == level } } == [90, 9, 1])
    }

    @Test
    func `in order by key, an urgent message lends its priority to the earlier ones of its key`() {
        create("priorities=true")
        rig.publish("a", "b", "c?", "c!")
        #expect(pull(1) == "c?")
        rig.ack(3)
        #expect(pull(3) == "c! a b")
    }

    @Test func `without order, an urgent message overtakes the backlog of its own key`() {
        rig.host.hasSpareMemory = false
        create("priorities=true", "key.in_flight=2")
        publish("a", times: 50)
        rig.publish("a!")
        #expect(pull(5) == "a! a")
    }

    @Test func `turning priorities on and off loses no waiting message`() throws {
        create(keyless: true)
        rig.publish("-", "-", "-", "-!", "-!")
        #expect(pull(1) == "-")
        var settings = rig.dispatcher.configuration
        settings.metadata["wiber.priorities"] = "true"
        rig.dispatcher.update(settings, rig.host)
        #expect(pull(1) == "-!")
        settings.metadata = [:]
        rig.dispatcher.update(settings, rig.host)
        try rig.flush()
        try rig.failOver()
        #expect(pull(9) == "- - -!")
    }

    // MARK: The log and deletions

    @Test func `scattered acknowledgements take less than three bits for each message`() throws {
        create("key.in_flight=unlimited", "key.rate=1/h")
        for number in 0..<6_400 { rig.publish(number % 2 == 0 ? "slow" : "k\(number)") }
        #expect(drain().count == 3_201)
        try rig.flush()
        #expect(rig.log["C"]?.progress.waitingCount == 3_199)
        #expect(rig.log.checkpoint.joined().count < 6_400 * 3 / 8)
    }

    /// Backups of commit c7260db3 may state waiting messages as open ones without a delivery.
    @Test func `restored open messages without a delivery wait for their turns`() throws {
        create()
        rig.publish("a", "a", "a", "b", "b")
        var writer = RecordWriter()
        writer.append(.define(rig.dispatcher.definition))
        let runs = [
            ProgressRun(.open, first: Sequence(2), end: Sequence(4)),
            ProgressRun(.open, first: Sequence(5), end: Sequence(6)),
        ]
        writer.append(.progress(id: 1, ProgressMarks(start: Sequence(6)), runs))
        var restored = ConsumerState()
        for piece in writer.pieces {
            _ = try piece.withUnsafeBytes { try CheckpointPiece($0, nextSequence: Sequence(6)) }
            try restored.apply(piece)
        }
        let consumer = try #require(restored["C"])
        #expect(consumer.progress.waitingCount == 3)
        #expect(consumer.progress.open.isEmpty)
        rig.dispatcher = Dispatcher(consumer, origin: .failover, rig.host)
        #expect(rig.pull(9) == ["s2/c1/d1/p2", "s5/c2/d1/p1"])
        acknowledgeAll()
        #expect(drain() == [3])
    }

    @Test func `a purged key leaves the report and the log`() throws {
        rig.host.hasSpareMemory = false
        create()
        for _ in 0..<500 { rig.publish("a", "b") }
        rig.run()
        try rig.flush()
        for sequence in stride(from: UInt64(1), to: 1_000, by: 2) {
            rig.host.messages[sequence] = nil
        }
        _ = rig.dispatcher.didDelete(in: Sequence(1)..<Sequence(1_001)) { _ in 0xaaaa_aaaa_aaaa_aaaa
        }
        rig.run()
        #expect(report.largest.map { "\($0.key) \($0.waiting)" } == ["b 500"])
        #expect(!report.includesDeleted && report.oldest?.oldestSequence == 2)
        #expect(rig.dispatcher.settleOutcomes(rig.host).outcomes.deleted == 500)
        try rig.flush()
        #expect(rig.log["C"]?.progress.allRuns == rig.dispatcher.progress.allRuns)
    }

    @Test func `a waiting message cannot be acknowledged, and retention keeps it`() {
        create()
        rig.publish("a", "a", "b")
        #expect(pull(5) == "a b")
        let forged = Delivery(
            count: 1,
            sequence: Sequence(2),
            consumerSequence: 1,
            time: .init(.max),
            pending: 0
        )
        let isKnown = rig.dispatcher.acknowledge(.ack, of: forged, rig.host)
        #expect(!isKnown)
        acknowledgeAll()
        #expect(rig.floor == "c2/s1")
        #expect(rig.dispatcher.neededEnd(from: Sequence(2)) == Sequence(3))
        #expect(rig.dispatcher.firstHeld(from: .zero) == Sequence(2))
        #expect(rig.dispatcher.heldBits(inWord: 0) == 0b100)
    }

    @Test func `the report has the largest backlogs, the oldest message and the limits`() {
        create("key.in_flight=2")
        rig.publish("old", "old")
        rig.wait(milliseconds: 5_000)
        for key in 1...12 { publish("k\(key)", times: 2 + key) }
        rig.pull(14)
        rig.wait(milliseconds: 2_000)
        #expect(report.count == 12 && report.heldByInFlight == 0)
        rig.pull(100)
        #expect(report.largest.map(\.waiting) == Array((3...12).reversed()))
        #expect(report.largest.first?.key == "k12" && report.largest.first?.inFlight == 2)
        #expect(report.heldByInFlight == 12 && report.largest.allSatisfy { $0.limit == .inFlight })
        #expect(report.oldest?.key == "k1" && report.oldest?.oldestAgeSeconds == 2)
    }
}
