import Testing
import WiberBase

@testable import WiberConsumer

@Suite struct KeyLimitTests {
    private let rig = Rig()

    private func create(inFlight: ByteString = "5", rate: ByteString? = nil) {
        rig.create {
            $0.metadata = ["wiber.key": "subject", "wiber.key.in_flight": inFlight]
            $0.metadata["wiber.key.rate"] = rate
        }
    }

    private func change(_ key: ByteString, _ body: (inout KeyLimits) -> Void) {
        var limits = rig.dispatcher.progress.keyRecords[key]
        body(&limits)
        rig.dispatcher.setLimits(limits, of: key, at: rig.host.now)
    }

    /// Returns the keys of the messages that a large request gets.
    private func pull() -> String {
        let count = rig.pull(100).count
        return rig.host.deliveries.suffix(count)
            .compactMap { rig.host.messages[$0.delivery.sequence.rawValue]?.subject }.joined()
    }

    @Test func `a paused backlog holds back no other key, and survives a failover`() throws {
        create(inFlight: "1")
        change("a") { $0.isPaused = true }
        for _ in 0..<20_000 { rig.publish("a") }
        rig.publish("b")
        #expect(pull() == "b")
        #expect(rig.dispatcher.memoryBytes < 120_000)
        try rig.failOver()
        #expect(pull() == "")
        change("a") { $0.isPaused = false }
        #expect(pull() == "a")
        #expect(rig.log["C"]?.progress.keyRecords.isEmpty == true)
    }

    @Test func `a pause stops redeliveries, due retries and reserved messages`() {
        create()
        rig.publish("a", "a", "a")
        #expect(pull() == "aaa")
        rig.ack(1, .nak(delay: 0))
        rig.ack(2, .nak(delay: FakeHost.second))
        rig.publish("a", "b")
        rig.commitsAtOnce = false
        rig.pull(100) { _ in }
        change("a") { $0.isPaused = true }
        rig.commitsAtOnce = true
        #expect(rig.run().count == 1)
        rig.ack(5)
        #expect(rig.wait(milliseconds: 60_000).isEmpty)
        change("a") { $0.isPaused = false }
        #expect(rig.run().count == 4)
    }

    @Test func `a key's own limits replace those of the consumer`() throws {
        create(inFlight: "2", rate: "1/h")
        let rate = try #require(MessageRate("3/h"))
        for _ in 0..<5 { rig.publish("a", "b", "c") }
        rig.run()
        change("a") { $0.rate = .unlimited }
        change("b") { $0.rate = .own(rate) }
        change("b") { $0.inFlight = .unlimited }
        #expect(pull() == "abcabb")
        change("a") { $0.inFlight = .own(3) }
        change("b") { $0.isPaused = true }
        change("b") { $0.isPaused = false }
        #expect(pull() == "a")
    }

    @Test func `an own limit is logged first, and so holds after a failover`() throws {
        create(inFlight: "unlimited")
        change("a") { $0.inFlight = .own(1) }
        rig.publish("a", "a")
        #expect(pull() == "a")
        try rig.failOver()
        #expect(pull() == "")
    }

    @Test func `an ordered key keeps its limit`() {
        create(inFlight: "1")
        change("a") { $0.inFlight = .unlimited }
        rig.publish("a", "a")
        #expect(pull() == "a")
    }

    @Test func `the report lists paused and limited keys without messages`() {
        create()
        change("a") { $0.inFlight = .own(7) }
        change("b") { $0.isPaused = true }
        let rows = rig.dispatcher.keyReport(rig.host).overrides
        #expect(rows.map(\.key) == ["b", "a"])
        #expect(rows.map(\.ownInFlight) == ["", "7"])
        #expect(rows.first?.limit == .paused)
    }

    @Test func `the records are bounded, and a backup has them all`() throws {
        create()
        var paused = KeyLimits()
        paused.isPaused = true
        var records = KeyRecords()
        while case let key = ByteString("k\(records.count)"), records.hasSpace(for: paused, of: key)
        {
            records.apply(KeyRecords.Entry(key: key, limits: paused))
        }
        #expect(records.count == 10_000)
        #expect(records.hasSpace(for: KeyLimits(), of: "k1"))
        let stored = StoredConsumer(rig.dispatcher.definition, keeping: records)
        rig.dispatcher = Dispatcher(stored, origin: .created, rig.host)
        rig.pieceBytes = 64
        try rig.flush(kept: 1)
        let bytes = Array(rig.log.portableCheckpoint.joined())
        let piece = try bytes.withUnsafeBytes { try CheckpointPiece($0, nextSequence: Sequence(1)) }
        #expect(piece.memoryBytes == records.memoryBytes)
        var restored = ConsumerState()
        try restored.apply(bytes)
        #expect(restored["C"]?.progress.keyRecords.all == records.all)
    }

    @Test(arguments: ["10/s", "1/100ms", "5/d", "3/90s"])
    func `a rate is shown as it was written`(text: String) {
        #expect(MessageRate(text)?.description == text)
    }
}
