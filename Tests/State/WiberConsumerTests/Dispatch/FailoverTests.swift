import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Consumers across random failovers")
struct FailoverTests {
    /// The log may end after any piece of a flush.
    ///
    /// No message may be lost, none that was confirmed
    /// may come again, and a checkpoint must restate exactly what the log says.
    @Test(arguments: 1...48 as ClosedRange<UInt64>)
    func `the log keeps its promises`(seed: UInt64) throws {
        var random = RandomSource(seed: seed)
        let rig = Rig()
        rig.pieceBytes = 64
        rig.create { configuration in
            if seed % 2 == 0 { configuration.filterSubject = "a" }
            if seed % 3 == 0 { configuration.deliveriesMax = 3 }
            if seed % 4 == 1, seed <= 24 { configuration.reorderWindow = FakeHost.second }
            if seed % 5 == 2 { configuration.ackPendingMax = 1 }
            if seed % 8 == 3 || seed > 24 { configuration.metadata["wiber.key"] = "subject" }
            if seed > 36 { configuration.metadata["wiber.key.in_flight"] = "3" }
        }
        try rig.flush()
        var (acked, confirmed) = (Set<UInt64>(), Set<UInt64>())
        var unflushed: [UInt64] = []
        for _ in 0..<300 {
            let seen = rig.host.deliveries.count
            let some = 1 + random.below(rig.host.nextSequence.rawValue)
            switch random.below(12) {
            case 0...2:
                let time = Timestamp(rig.host.time.rawValue - random.below(2 * FakeHost.second))
                rig.publish("a", random.below(2) == 0 ? "a" : "b", eventTime: time)
            case 3, 4: rig.pull(1 + random.below(8))
            case 5...7 where rig.ack(some):
                acked.insert(some)
                unflushed.append(some)
            case 5...7: rig.wait(milliseconds: random.below(40_000))
            case 8: rig.ack(some, .nak(delay: random.below(2) * 40 * FakeHost.second))
            case 9: rig.delete(some..<min(some + 2, rig.host.nextSequence.rawValue))
            case 10:
                try rig.flush()
                confirmed.formUnion(unflushed)
                unflushed = []
                try checkCheckpoint(rig)
            default:
                try rig.flush(kept: Int(random.below(3)))
                try rig.failOver()
                unflushed = []
            }
            let repeated = rig.host.deliveries[seen...].map(\.delivery.sequence.rawValue)
            #expect(confirmed.isDisjoint(with: repeated))
            let cursor = rig.dispatcher.progress.cursor.rawValue
            let unread = rig.host.messages.count {
                $0.key >= cursor && rig.matches($0.value.subject)
            }
            #expect(rig.info.pending == UInt64(unread) + rig.dispatcher.progress.heldCount)
        }
        let progress = rig.dispatcher.progress
        for (sequence, message) in rig.host.messages where rig.matches(message.subject) {
            let isDone =
                progress.isFinished(Sequence(sequence))
                && !progress.exhausted.contains(Sequence(sequence))
            #expect(!isDone || acked.contains(sequence), "message \(sequence) is lost")
        }
    }

    @Test func `a log that ends within a flush reports no position past a pending message`() throws
    {
        let rig = Rig()
        rig.pieceBytes = 32
        rig.create { $0.filterSubject = "a" }
        try rig.flush()
        rig.publish("a", "b", "a", "b", "a")
        rig.pull(3)
        try #require(try rig.flush(kept: 1) >= 3)
        try rig.failOver()
        #expect(rig.info.pending == 2)
        #expect(rig.info.delivered.stream == Sequence(1))
        rig.ack(1)
        #expect(rig.info.ackFloor.stream == Sequence(1))
        #expect(rig.pull(3) == ["s3/c4/d1/p1", "s5/c5/d1/p0"])
    }

    private func checkCheckpoint(_ rig: Rig) throws {
        let logged = try #require(rig.log["C"]).progress
        #expect(logged.allRuns == rig.dispatcher.progress.allRuns)
        var writer = RecordWriter(pieceBytes: rig.pieceBytes)
        rig.dispatcher.writeCheckpoint(to: &writer, rig.host)
        var (fromStart, fromCheckpoint) = (rig.log, ConsumerState())
        for piece in writer.pieces {
            try fromStart.apply(piece)
            try fromCheckpoint.apply(piece)
        }
        #expect(fromStart.checkpoint == fromCheckpoint.checkpoint)
    }

    @Test(arguments: 1...8 as ClosedRange<UInt64>)
    func `event-time order and its late messages do not depend on failovers`(seed: UInt64) throws {
        func deliveries(failing: Bool) throws -> [String] {
            var random = RandomSource(seed: seed)
            let rig = Rig()
            for _ in 0..<60 {
                rig.host.now = rig.host.now + .milliseconds(random.below(10) == 0 ? 1_500 : 100)
                let time = Timestamp(rig.host.time.rawValue - random.below(FakeHost.second))
                rig.publish("a", eventTime: random.below(10) == 0 ? nil : time)
            }
            rig.host.logTime = Timestamp(rig.host.logTime.rawValue + FakeHost.second)
            rig.create { ($0.reorderWindow, $0.ackPolicy) = (FakeHost.second / 2, .none) }
            while !rig.pull(1 + random.below(3)).isEmpty {
                guard failing else { continue }
                try rig.flush()
                try rig.failOver()
            }
            let times = rig.host.deliveries.filter { !$0.isLate }
                .compactMap { rig.host.messages[$0.delivery.sequence.rawValue]?.eventTime }
            #expect(times == times.sorted())
            #expect(rig.host.deliveries.map(\.delivery.pending) == (0..<60).reversed())
            return rig.host.deliveries.map { "\($0.delivery.sequence)\($0.isLate ? " late" : "")" }
        }
        #expect(try deliveries(failing: true) == deliveries(failing: false))
    }
}
