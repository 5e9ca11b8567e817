import Testing
import WiberBase

@testable import WiberConsumer
@testable import WiberSim

@Suite("The checks of a consumer whose messages wait for their turn")
final class WaitingMessageCheckTests {
    private let world = World(Settings(seed: 1, nodes: 1))
    private let consumer: LoggedConsumer
    /// Message 1 has one key, and the messages 2 and 3 have another.
    private var rows = ["keys.0", "keys.1", "keys.1"].map {
        MessageLedger.Row(
            subject: SubjectSet(subject: $0.utf8),
            addedAt: LogIndex(1),
            isInternal: false,
            priority: .normal
        )
    }

    init() {
        var settings = ConsumerConfiguration()
        (settings.name, settings.ackPolicy) = ("C", .explicit)
        settings.metadata[KeySource.metadataKey] = "subject"
        let definition = ConsumerDefinition(
            id: 1,
            configuration: settings,
            created: .zero,
            start: Sequence(1)
        )
        let plan = PlannedConsumer(settings, topic: "keys")
        consumer = LoggedConsumer(StoredConsumer(definition), plan, MessageLedger())
        commit(waiting: [1, 2, 3])
    }

    /// Checks a state in which the `open` message is only reserved, unless it `isSent`.
    private func commit(waiting: [UInt64], open: UInt64? = nil, isSent: Bool = false) {
        var stored = StoredConsumer(consumer.stored.definition)
        stored.progress.marks.cursor = Sequence(4)
        stored.progress.outcomeCounts = OutcomeCounts(isCurrent: true)
        for sequence in waiting { stored.progress.waiting.insert(Sequence(sequence)) }
        if let open {
            var message = OpenMessage(sequence: Sequence(open))
            message.deliveries = isSent ? 1 : 0
            message.wait = isSent ? .ack : .send
            stored.progress.open.insert(message)
        }
        consumer.advance(to: stored, MessageLedger(rows), world.checker)
        consumer.checkTurns(MessageLedger(rows), world)
    }

    @Test func `a reservation that is released and deleted has not used a turn`() {
        commit(waiting: [1, 3], open: 2)
        rows[1].deletedAt = LogIndex(2)
        commit(waiting: [1], open: 3)
        #expect(world.checker.violation == nil)
    }

    @Test(arguments: [false, true])
    func `a delivery has used a turn, even if its message is deleted`(isLogged: Bool) {
        commit(waiting: [1, 3], open: 2, isSent: isLogged)
        if !isLogged { consumer.plan.noteAcknowledged(2) }
        rows[1].deletedAt = LogIndex(2)
        commit(waiting: [1], open: 3)
        #expect(world.checker.violation?.check == TurnChecker.turnCheck)
    }

    @Test func `a prolonged delay excuses its own key, and no other`() {
        commit(waiting: [1, 3], open: 2, isSent: true)
        #expect(consumer.remaining(MessageLedger(rows)) == 3)
        #expect(consumer.remaining(MessageLedger(rows), postponed: [2]) == 1)
    }

    @Test func `the prolonged delay of a deleted message excuses nothing`() {
        commit(waiting: [1, 3], open: 2, isSent: true)
        rows[1].deletedAt = LogIndex(2)
        #expect(consumer.remaining(MessageLedger(rows), postponed: [2]) == 2)
    }

    @Test func `taking a waiting message is progress, but taking it again is not`() {
        var sample: ProgressSample { ProgressSample(remaining: 1, of: consumer) }
        let start = sample
        commit(waiting: [1, 3], open: 2)
        let taken = sample
        #expect(taken.showsProgress(since: start))
        commit(waiting: [1, 2, 3])
        #expect(!sample.showsProgress(since: taken))
        commit(waiting: [1, 3], open: 2)
        #expect(!sample.showsProgress(since: taken))
    }
}
