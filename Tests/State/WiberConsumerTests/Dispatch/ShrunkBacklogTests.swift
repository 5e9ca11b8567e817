import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Backlogs that have shrunk")
struct ShrunkBacklogTests {
    let rig = Rig()

    /// Creates a consumer of the subject `a`.
    private func create(
        latestBefore: UInt64 = 0,
        _ change: (inout ConsumerConfiguration) -> Void = { _ in }
    ) {
        rig.create(latestBefore: latestBefore) { settings in
            settings.filterSubjects = ["a"]
            change(&settings)
        }
    }

    /// Publishes `count` matches, each in a word of its own, and returns their sequences.
    @discardableResult
    private func publishSparse(_ count: Int, subject: String = "a") -> [UInt64] {
        (0..<count).map { _ in
            rig.host.nextSequence = Sequence(rig.host.nextSequence.rawValue + 63)
            rig.publish(subject)
            return rig.host.nextSequence.rawValue - 1
        }
    }

    /// Searches up to `span` sequences of the next review, and returns whether there was one.
    @discardableResult
    private func review(span: UInt64 = 1 << 20) -> Bool {
        guard let range = rig.dispatcher.nextReview(words: 8) else { return false }
        let end = min(range.upperBound.rawValue, range.lowerBound.rawValue + span)
        for value in range.lowerBound.rawValue..<end where rig.host.messages[value]?.subject == "a"
        {
            rig.dispatcher.confirmMatches(Sequence(value).bit, inWord: Sequence(value).word)
        }
        rig.dispatcher.advanceReview(to: Sequence(end))
        return true
    }

    private var delivered: [UInt64] { rig.host.deliveries.map(\.delivery.sequence.rawValue) }

    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func `deliveries and counts follow a plain list of the matches`(seed: UInt64) {
        var random = RandomSource(seed: seed)
        create { $0.ackPolicy = .none }
        var unread = publishSparse(seed % 3 == 0 ? 1_500 : 200)
        var deletedCount: UInt64 = 0
        func checkDeliveries() {
            for (_, delivery, _) in rig.host.deliveries {
                #expect(delivery.sequence.rawValue == unread.first)
                unread = Array(unread.dropFirst())
                #expect(delivery.pending <= UInt64(unread.count))
                #expect((delivery.pending == 0) == unread.isEmpty)
            }
            rig.host.deliveries = []
        }
        for _ in 0..<300 {
            switch random.below(12) {
            case 0, 1:
                for _ in 0..<random.below(100) {
                    let isMatch = random.below(3) == 0
                    if isMatch { unread.append(rig.host.nextSequence.rawValue) }
                    rig.publish(isMatch ? "a" : "b")
                }
            case 2, 3:
                let next = rig.host.nextSequence.rawValue
                let start = random.below(4) == 0 ? unread.first ?? 0 : random.below(next)
                let range = start..<min(next, start + 1 + random.below(600))
                deletedCount += UInt64(unread.count { range.contains($0) })
                unread.removeAll { range.contains($0) }
                rig.delete(range)
            case 4: rig.dispatcher.shrinkBacklog(toWords: Int(random.below(4)))
            case 5, 6: rig.pull(1 + random.below(20))
            case 7:
                let ticket = rig.dispatcher.requestRecount()
                guard random.below(2) == 0 else { break }
                while !rig.dispatcher.isCounted(for: ticket), review() {}
                #expect(rig.info.pending == UInt64(unread.count))
            default: review(span: 1 + random.below(3_000))
            }
            rig.run()
            checkDeliveries()
        }
        rig.pull(10_000)
        while review() { rig.run() }
        checkDeliveries()
        #expect(unread.isEmpty)
        #expect(rig.dispatcher.countedFrom == nil)
        let counts = rig.dispatcher.settleOutcomes(rig.host)
        #expect(counts.outcomes.deleted == deletedCount)
    }

    @Test func `the memory does not grow with further matches`() {
        create()
        publishSparse(100)
        rig.dispatcher.shrinkBacklog(toWords: 0)
        publishSparse(5_000)
        #expect(rig.dispatcher.memoryBytes < 2_048)
        #expect(rig.info.pending == 5_100)
        #expect(!rig.dispatcher.needsSearch)
    }

    @Test func `later deletions and requests do not delay a recount`() {
        create()
        let sequences = publishSparse(300)
        rig.dispatcher.shrinkBacklog(toWords: 0)
        rig.delete(sequences[290]..<sequences[290] + 1)
        let ticket = rig.dispatcher.requestRecount()
        #expect(!rig.dispatcher.isCounted(for: ticket))
        rig.delete(sequences[10]..<sequences[10] + 1)
        let later = rig.dispatcher.requestRecount()
        review()
        #expect(rig.dispatcher.isCounted(for: ticket))
        #expect(!rig.dispatcher.isCounted(for: later))
    }

    @Test func `the next leader finds the matches that were only counted`() throws {
        create()
        let sequences = publishSparse(20)
        rig.dispatcher.shrinkBacklog(toWords: 0)
        rig.delete(0..<sequences[3] + 1)
        rig.dispatcher.skipPurged(ofAllFilters: true, rig.host)
        rig.pull(1)
        try rig.flush()
        try rig.failOver()
        rig.pull(20)
        #expect(delivered == Array(sequences[4...]))
    }

    @Test(arguments: [false, true])
    func `a consumer that reorders waits for the refills`(byEventTime: Bool) {
        create { settings in
            if byEventTime {
                settings.reorderWindow = 1
            } else {
                settings.metadata[Scheduling.prioritiesKey] = "true"
            }
        }
        let sequences = publishSparse(100)
        rig.host.logTime = Timestamp(rig.host.logTime.rawValue + FakeHost.second)
        rig.dispatcher.shrinkBacklog(toWords: 0)
        rig.pull(200)
        #expect(rig.dispatcher.stop == .scanning)
        while review() { rig.run() }
        #expect(delivered == sequences)
    }

    @Test func `the latest messages of the subjects stay listed`() {
        let subjects = (0..<20).map { "k\($0)" }
        let sequences = subjects.flatMap { publishSparse(2, subject: $0).suffix(1) }
        create(latestBefore: rig.host.nextSequence.rawValue) { settings in
            settings.filterSubjects += subjects.map { ByteString($0) }
            settings.deliverPolicy = .lastPerSubject
        }
        publishSparse(20)
        rig.dispatcher.shrinkBacklog(toWords: 0)
        #expect(rig.dispatcher.countedFrom != nil)
        rig.pull(20)
        #expect(delivered == sequences)
    }

    @Test func `a limit on the size of the backlog sees the counted matches too`() {
        create()
        let sequences = publishSparse(100)
        rig.dispatcher.shrinkBacklog(toWords: 0)
        repeat { _ = rig.dispatcher.limitBacklog(to: 30, rig.host) } while review()
        #expect(rig.dispatcher.spareWords == 0)
        rig.dispatcher.endBacklogLimit()
        #expect(rig.dispatcher.spareWords > 0)
        rig.pull(100)
        #expect(delivered == Array(sequences.suffix(30)))
    }

    @Test func `an absent consumer with turns stops reading ahead when memory is short`() {
        rig.host.hasSpareMemory = false
        create { $0.metadata[Scheduling.prioritiesKey] = "true" }
        publishSparse(1_024)
        rig.run()
        publishSparse(10)
        rig.run()
        #expect(rig.info.unscheduled == 10)
        rig.host.hasSpareMemory = true
        rig.run()
        #expect(rig.info.unscheduled == 0)
    }
}
