import TestDisk
import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Frozen formats: consumers")
struct FrozenRecordTests {
    private typealias Settings = ConsumerConfiguration

    /// One sample for each flag, and one with a different value in every other setting.
    private static var settings: [Settings] {
        let flags: [WritableKeyPath<Settings, Bool>] = [
            \.isDurable, \.sendsHeadersOnly, \.push.hasFlowControl, \.usesMemoryStorage,
        ]
        var all = Settings()
        (all.name, all.description, all.filterSubject, all.sampleFrequency) = ("n", "d", "f", "8%")
        (all.deliverPolicy, all.ackPolicy, all.replayPolicy) = (
            .lastPerSubject, .explicit, .original
        )
        (all.startSequence, all.startTime, all.ackWait, all.deliveriesMax) = (1, Timestamp(2), 3, 4)
        (all.backoff, all.ackPendingMax, all.filterSubjects) = ([5, 6], 7, ["b", "a"])
        (all.pull.waitingMax, all.pull.batchMax, all.pull.expiryMax, all.pull.bytesMax) = (
            9, 10, 11, 12
        )
        (all.push.subject, all.push.group, all.push.heartbeat, all.push.rateMax) = (
            "s", "g", 13, 14
        )
        (all.inactiveThreshold, all.replicas, all.pauseUntil) = (15, 16, Timestamp(17))
        (all.reorderWindow, all.priority.timeout, all.metadata) = (18, 19, ["k": "v", "a": ""])
        (all.priority.policy, all.priority.groups) = (.pinnedClient, ["y", "x"])
        return [all]
            + flags.map { flag in
                var sample = Settings()
                sample[keyPath: flag] = true
                return sample
            }
    }

    private static var records: [ConsumerRecord] {
        var definition = ConsumerDefinition(
            id: 1,
            configuration: settings[1],
            created: Timestamp(2),
            start: Sequence(3)
        )
        (definition.firstStart, definition.latestBefore) = (Sequence(4), Sequence(5))
        var forLeaves = definition
        forLeaves.servesLeaves = true
        var marks = ProgressMarks(start: Sequence(90))
        (marks.scanFrom, marks.oldestTime, marks.watermark) = (
            Sequence(2), Timestamp(3), Timestamp(4)
        )
        marks.delivered = ConsumerPosition(consumer: 5, stream: Sequence(6))
        marks.ackFloor = ConsumerPosition(consumer: 7, stream: Sequence(8))
        var recent = marks
        recent.recentFrom = 9
        var counts = DeadLetterCounts()
        (counts.copied, counts.lost) = (2, 3)
        let position = CopyPosition(origin: Timestamp(2), next: Sequence(3), lastTime: Timestamp(4))
        var outcomes = OutcomeCounts()
        (outcomes.outcomes.acknowledged, outcomes.outcomes.terminated) = (1, 2)
        (outcomes.outcomes.givenUp, outcomes.outcomes.deleted, outcomes.excluded) = (3, 4, 7)
        (outcomes.lastGivenUp, outcomes.lastExpired) = (Timestamp(5), Timestamp(6))
        let closed = [ProgressRun.Kind.done, .exhausted].map {
            ProgressRun($0, first: Sequence(2), end: Sequence(5))
        }
        let masked = [ProgressRun.Kind.waiting, .removed].map { kind in
            var run = ProgressRun(kind, first: Sequence(2), end: Sequence(5))
            run.mask = 0b10100
            return run
        }
        let open = [
            run(.open, .progress), run(.late, .delay), run(.dead, .ack, .exhausted),
            run(.dead, .ack, .terminated("why")),
        ]
        return [
            .define(definition), .delete(id: 1), .progress(id: 1, marks, closed),
            .progress(id: 1, recent, open),
            .deadLetterCounts(id: 1, counts),
            .activity(id: 1, ConsumerActivity(lastDelivery: Timestamp(2), lastAck: Timestamp(3))),
            .position(key: 1, position, awaitsChunk: true), .define(forLeaves),
            .outcomes(id: 1, outcomes), .progress(id: 1, marks, masked),
        ] + retryRecords(marks) + [keyRecord] + jobRecords(marks)
    }

    private static func jobRecords(_ marks: ProgressMarks) -> [ConsumerRecord] {
        var released = run(.open, .delay)
        released.terms.releases = 2
        released.terms.end = .release
        var repeated = run(.open, .send)
        repeated.terms.lease = 3_000_000
        repeated.terms.isRepeat = true
        repeated.recipient = Recipient(pull: 6, channel: 7, number: 8)
        let change = UndoneJobs.Change(
            floor: Sequence(2),
            added: [Sequence(3)],
            removed: [Sequence(4)]
        )
        var lasting = run(.open, .send)
        lasting.terms.diesLate = true
        lasting.terms.lease = JobAnswer.leaseMax
        return [
            .progress(id: 1, marks, [released, repeated]), .undone(id: 1, change),
            .progress(id: 1, marks, [lasting]),
        ]
    }

    private static var keyRecord: ConsumerRecord {
        var own = KeyLimits()
        own.isPaused = true
        own.rate = MessageRate("2/3ms").map { .own($0) } ?? .inherited
        own.inFlight = .own(4)
        var free = KeyLimits()
        free.rate = .unlimited
        free.inFlight = .unlimited
        return .keys(id: 1, [.init(key: "a", limits: own), .init(key: "b", limits: free)])
    }

    private static func retryRecords(_ marks: ProgressMarks) -> [ConsumerRecord] {
        var retry = ProgressRun(.retrying, first: Sequence(2), end: Sequence(3))
        retry.deliveries = 3
        retry.dueAt = Timestamp(4)
        retry.keyHash = MessageKey.hash(of: "acme".utf8)
        retry.priority = .low
        retry.error = ErrorID(text: "why")
        var late = retry
        late.wasLate = true
        return [
            .progress(id: 1, marks, [retry, run(.dead, .ack, .failed("why"))]),
            .errorText(id: 1, retry.error, ErrorTexts.Entry(text: "why", since: Timestamp(2))),
            .clear(id: 1), .progress(id: 1, marks, [run(.canceling, .progress), late]),
        ]
    }

    private static func run(
        _ kind: ProgressRun.Kind,
        _ wait: RetryTimer.Wait,
        _ cause: DeathCause? = nil
    ) -> ProgressRun {
        var run = ProgressRun(kind, first: Sequence(10), end: Sequence(12))
        (run.deliveries, run.firstDelivery, run.dueAt) = (3, 4, Timestamp(5))
        (run.wait, run.cause) = (wait, cause)
        return run
    }

    @Test func `every record has its recorded bytes`() throws {
        let differences = try Recording.differences(of: "record", Self.records) {
            $0.encode(into: &$1)
        } decode: {
            try ConsumerRecord.decode(&$0)
        }
        #expect(differences == [])
        let used = Self.records.map { record in
            var bytes: [UInt8] = []
            record.encode(into: &bytes)
            return bytes[0]
        }
        let known = Recording.tags(refusedAs: "record") {
            [$0] + repeatElement(0, count: 8)
        } decode: {
            try ConsumerRecord.decode(&$0)
        }
        #expect(Set(used) == known)
    }

    @Test func `every setting has its recorded bytes`() throws {
        let differences = try Recording.differences(of: "consumer", Self.settings) {
            $1 += $0.encoded
        } decode: {
            try Settings(encoded: $0.bytes)
        }
        #expect(differences == [])
        var used: Set<UInt8> = []
        try Self.settings.flatMap(\.encoded).withUnsafeBytes { bytes in
            var reader = ByteReader(bytes)
            while reader.remaining > 0 {
                used.insert(try reader.integer())
                _ = try reader.blob()
            }
        }
        let known = Recording.tags(refusedAs: "consumer setting") {
            [$0, 0, 0, 0, 0]
        } decode: {
            try Settings(encoded: $0.bytes)
        }
        #expect(used == known)
    }

    @Test func `a state entry has its recorded bytes`() throws {
        var handover = StateEntry(stateFrom: LogIndex(1))
        handover.handedOverAt = Timestamp(2)
        let differences = try Recording.differences(
            of: "state",
            [StateEntry(stateFrom: LogIndex(1)), handover]
        ) {
            $1 += $0.encoded(with: [])
        } decode: {
            var (header, state) = (ChunkHeader(), ConsumerState())
            header.kind = .state
            return try StateEntry.apply(.control(header, bytes: Array($0.bytes)), to: &state)
        }
        #expect(differences == [])
    }

    @Test func `the cases of enums keep their numbers`() throws {
        #expect(try Recording.differences(of: "deliver", Settings.DeliverPolicy.self) == [])
        #expect(try Recording.differences(of: "ack", Settings.AckPolicy.self) == [])
        #expect(try Recording.differences(of: "replay", Settings.ReplayPolicy.self) == [])
        #expect(try Recording.differences(of: "priority", Settings.PriorityPolicy.self) == [])
        #expect(try Recording.differences(of: "run", ProgressRun.Kind.self) == [])
        #expect(try Recording.differences(of: "wait", RetryTimer.Wait.self) == [])
    }
}
