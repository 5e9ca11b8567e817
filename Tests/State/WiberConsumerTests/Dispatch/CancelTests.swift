import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Canceling a running message")
struct CancelTests {
    private let rig = Rig()
    private let first = Sequence(1)

    init() {
        rig.create { $0.ackPendingMax = 1 }
        rig.publish("a", "b")
    }

    private var phase: JobProgress.Phase { rig.dispatcher.progress.job(first).phase }

    @Test func `a checkpoint has the mark, which ends the message with its lease`() throws {
        rig.pull(1)
        rig.dispatcher.cancel(running: first, at: rig.host.now)
        try rig.flush()
        var restored = ConsumerState()
        for piece in rig.log.portableCheckpoint { try restored.apply(piece) }
        #expect(restored["C"]?.progress.job(first).phase == .canceling)
        #expect(restored["C"]?.progress.needsOwnRecords == true)
        try rig.failOver()
        #expect(phase == .canceling)
        rig.wait(milliseconds: 31_000)
        #expect(phase == .finished)
    }

    @Test func `a progress report is stale, and an acknowledgement is not`() throws {
        rig.pull(1)
        let delivery = try #require(rig.host.deliveries.last?.delivery)
        rig.dispatcher.cancel(running: first, at: rig.host.now)
        #expect(rig.dispatcher.progress.isStale(.inProgress, of: delivery))
        #expect(!rig.dispatcher.progress.isStale(.ack, of: delivery))
    }

    @Test func `a reserved message is never sent`() throws {
        rig.commitsAtOnce = false
        rig.pull(1) { _ in }
        #expect(phase == .running)
        rig.dispatcher.cancel(running: first, at: rig.host.now)
        for _ in 1...2 {
            try rig.commit()
            rig.run()
        }
        #expect(rig.host.deliveries.map(\.delivery.sequence) == [Sequence(2)])
    }
}
