import Testing
import WiberBase

@testable import WiberConsumer

@Suite struct KeyOrderTests {
    private let rig = Rig()

    init() { rig.create { $0.metadata["wiber.key"] = "subject" } }

    /// Returns the sequences that a request for everything gets.
    private func pull() -> [String] {
        (rig.run() + rig.pull(100_000)).map { String($0.prefix { $0 != "/" }) }
    }

    @Test func `a key's next message waits until the acknowledgement is committed`() throws {
        rig.publish("a", "a", "b", "-", "-", "a")
        #expect(pull() == ["s1", "s3", "s4", "s5"])
        #expect(rig.info.pending == 2)
        #expect(rig.info.condition == .keysBusy(held: 2))
        rig.commitsAtOnce = false
        rig.ack(1)
        #expect(pull() == [])
        #expect(rig.dispatcher.stop == .committing)
        try rig.commit()
        #expect(rig.log["C"]?.progress.isFinished(Sequence(1)) == true)
        #expect(rig.run() == ["s2/c5/d1/p1"])
    }

    @Test func `a message that fails blocks only its own key, until it is given up`() {
        rig.create { ($0.metadata["wiber.key"], $0.deliveriesMax) = ("subject", 2) }
        rig.publish("a", "a")
        #expect(pull() == ["s1"])
        rig.ack(1, .nak(delay: 0))
        rig.publish("b")
        #expect(pull() == ["s1", "s3"])
        rig.ack(1, .nak(delay: 0))
        #expect(pull() == ["s2"])
    }

    @Test func `busy keys are reported while no client asks`() {
        rig.publish("a", "a", "b")
        rig.pull(2)
        rig.run()
        #expect(rig.info.condition == .keysBusy(held: 1))
    }

    @Test func `deleted messages leave their key's queue`() {
        rig.publish("a", "a", "a", "a")
        #expect(pull() == ["s1"])
        rig.delete(2..<3)
        rig.delete(4..<5)
        rig.publish("a")
        #expect(pull() == [])
        rig.delete(1..<2)
        #expect(pull() == ["s3"])
        rig.ack(3)
        #expect(pull() == ["s5"])
    }

    @Test func `a new leader keeps the keys of inherited deliveries blocked`() throws {
        rig.publish("a", "b")
        #expect(pull() == ["s1", "s2"])
        try rig.flush()
        rig.publish("a", "b", "c")
        try rig.failOver()
        #expect(pull() == ["s5"])
        rig.ack(2)
        #expect(pull() == ["s4"])
    }

    @Test func `an acknowledgement that arrives before its key was read must be committed too`()
        throws
    {
        rig.publish("a", "a")
        #expect(pull() == ["s1"])
        try rig.flush()
        try rig.failOver()
        rig.commitsAtOnce = false
        rig.ack(1)
        #expect(pull() == [])
        try rig.commit()
        #expect(pull() == ["s2"])
    }
}
