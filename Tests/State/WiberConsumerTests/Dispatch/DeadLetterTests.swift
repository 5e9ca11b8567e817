import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Dead letters in the dispatcher")
struct DeadLetterTests {
    /// A consumer whose message 1 is terminated, and whose message 2 is exhausted.
    private func rig(_ change: (inout ConsumerConfiguration) -> Void = { _ in }) -> Rig {
        let rig = Rig()
        rig.publish("a", "a", "a")
        rig.create {
            ($0.deadLetterTopic, $0.deliveriesMax, $0.ackPendingMax) = ("D", 1, 2)
            change(&$0)
        }
        rig.pull(2)
        rig.ack(1, .terminate(reason: "bad"))
        rig.ack(2, .nak(delay: 0))
        return rig
    }

    @Test func `a dead message stays open until its copy is confirmed`() {
        let rig = rig()
        #expect(rig.dispatcher.takeNewDeaths() == [Sequence(1), Sequence(2)])
        #expect(rig.ack(1) && rig.ack(2, .nak(delay: 0)) && rig.ack(2, .inProgress))
        #expect(rig.pull(1) { _ in }.isEmpty && rig.wait(milliseconds: 100_000).isEmpty)
        #expect(rig.info.ackPending == 2 && rig.info.deadLetters.waiting == 2)
        #expect(rig.floor == "c0/s0" && rig.dispatcher.takeNewDeaths().isEmpty)
        rig.dispatcher.didCopyDeadLetter(Sequence(1))
        rig.dispatcher.didCopyDeadLetter(Sequence(1))
        #expect(rig.run() == ["s3/c3/d1/p0"])
        #expect(rig.floor == "c1/s1" && rig.info.deadLetters.counts.copied == 1)
    }

    @Test func `the next leader knows the dead messages and their causes`() throws {
        let rig = rig()
        try rig.flush()
        try rig.failOver()
        #expect(rig.dispatcher.takeNewDeaths() == [Sequence(1), Sequence(2)])
        let letters = [1, 2].map { rig.dispatcher.progress.deadLetter(Sequence($0)) }
        #expect(letters.map { $0?.cause } == [.terminated("bad"), .failed("nak")])
        #expect(rig.pull(3) { _ in }.isEmpty && rig.wait(milliseconds: 100_000).isEmpty)
    }

    @Test func `a dead message that the topic deletes is counted, also in a checkpoint`() throws {
        let rig = rig()
        try rig.flush()
        rig.delete(1..<2)
        try rig.flush()
        var restated = ConsumerState()
        for piece in rig.log.portableCheckpoint {
            _ = try piece.withUnsafeBytes { try CheckpointPiece($0, nextSequence: Sequence(4)) }
            try restated.apply(piece)
        }
        let progress = try #require(restated["C"]).progress
        #expect(progress.deadLetterCounts.lost == 1 && progress.deadCount == 1)
        #expect(restated.checkpoint == rig.log.portableCheckpoint)
    }

    @Test func `removing the dead-letter topic releases the dead messages`() {
        let rig = rig()
        var settings = rig.dispatcher.configuration
        settings.deadLetterTopic = nil
        rig.dispatcher.update(settings, rig.host)
        #expect(rig.info.ackPending == 0 && rig.dispatcher.progress.deathBytes == 0)
        #expect(rig.dispatcher.progress.isExhausted(Sequence(2)))
        #expect(!rig.dispatcher.progress.isExhausted(Sequence(1)))
    }

    @Test func `an inactive consumer stays until its letters are copied`() {
        let rig = rig { $0.inactiveThreshold = FakeHost.second }
        rig.wait(milliseconds: 100_000)
        #expect(rig.dispatcher.stop != .inactive)
        for sequence in rig.dispatcher.takeNewDeaths() {
            rig.dispatcher.didCopyDeadLetter(sequence)
        }
        rig.run()
        #expect(rig.dispatcher.stop == .inactive)
    }

    @Test func `long reasons are spread over several entries`() throws {
        let rig = Rig()
        rig.pieceBytes = 4_096
        rig.create { $0.deadLetterTopic = "D" }
        for _ in 0..<50 { rig.publish("a") }
        rig.pull(50)
        let padding = String(repeating: "x", count: 1_000)
        for sequence in UInt64(1)...50 {
            rig.ack(sequence, .terminate(reason: "\(sequence)\(padding)"))
        }
        #expect(try rig.flush() >= 7)
        #expect(rig.log["C"]?.progress.allRuns == rig.dispatcher.progress.allRuns)
    }
}
