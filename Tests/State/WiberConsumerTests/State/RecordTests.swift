import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Consumer records")
struct RecordTests {
    @Test func `every setting survives the log`() throws {
        var settings = ConsumerConfiguration()
        (settings.name, settings.isDurable, settings.description) = ("n", true, "d")
        (settings.deliverPolicy, settings.startSequence, settings.startTime) = (
            .new, 1, Timestamp(2)
        )
        (settings.ackPolicy, settings.ackWait, settings.deliveriesMax) = (.all, 3, 4)
        (settings.backoff, settings.ackPendingMax, settings.filterSubject) = ([5, 0, 6], 7, "f")
        (settings.filterSubjects, settings.replayPolicy) = (["b", "a"], .original)
        (settings.sampleFrequency, settings.sendsHeadersOnly) = ("8%", true)
        (settings.pull.waitingMax, settings.pull.batchMax) = (9, 10)
        (settings.pull.expiryMax, settings.pull.bytesMax) = (11, 12)
        (settings.push.subject, settings.push.group, settings.push.heartbeat) = ("s", "g", 13)
        (settings.push.hasFlowControl, settings.push.rateMax) = (true, 14)
        (settings.inactiveThreshold, settings.replicas, settings.usesMemoryStorage) = (15, 16, true)
        (settings.metadata, settings.pauseUntil) = (["k": "v", "": ""], Timestamp(17))
        (settings.reorderWindow, settings.priority.timeout) = (18, 19)
        (settings.priority.policy, settings.priority.groups) = (.pinnedClient, ["y", "x"])
        #expect(
            try settings.encoded.withUnsafeBytes { try ConsumerConfiguration(encoded: $0) }
                == settings
        )
        // A new setting must be added above, and so to the encoding.
        let defaults = Mirror(reflecting: ConsumerConfiguration()).children
        for (set, unset) in zip(Mirror(reflecting: settings).children, defaults) {
            #expect("\(set.value)" != "\(unset.value)", "\(set.label ?? "")")
        }
    }

    @Test func `damaged records are refused or applied, and never trap`() throws {
        let rig = Rig()
        rig.publish("a", "a", "a", "a")
        rig.create { $0.deliveriesMax = 1 }
        rig.pull(4)
        rig.ack(2, .nak(delay: 0))
        try rig.flush()
        let records = try #require(rig.log.checkpoint.first)
        for length in records.indices {
            var state = ConsumerState()
            try? state.apply(Array(records.prefix(length)))
        }
        for bit in 0..<records.count * 8 {
            var (state, damaged) = (ConsumerState(), records)
            damaged[bit / 8] ^= 1 << (bit % 8)
            try? state.apply(damaged)
        }
    }

    @Test func `a new ID under the same name replaces the consumer`() throws {
        let rig = Rig()
        rig.publish("a")
        rig.create()
        rig.pull(1)
        try rig.flush()
        var (state, writer) = (rig.log, RecordWriter())
        var definition = rig.dispatcher.definition
        definition.id = 2
        writer.append(.define(definition))
        writer.append(.progress(id: 1, ProgressMarks(start: Sequence(9)), []))
        try state.apply(writer.pieces[0])
        #expect(state.count == 1)
        #expect(state["C"]?.progress.cursor == Sequence(1))
        #expect(state["C"]?.progress.ackPendingCount == 0)
    }

    @Test func `a thousand consecutive acks take one run`() throws {
        let rig = Rig()
        for _ in 0..<1_000 { rig.publish("a") }
        rig.create()
        rig.pull(1_000)
        try rig.flush()
        for (_, delivery, _) in rig.host.deliveries {
            _ = rig.dispatcher.acknowledge(.ack, of: delivery, rig.host)
        }
        var writer = RecordWriter()
        rig.dispatcher.writeChanges(to: &writer, rig.host)
        // The outcomes take 66 bytes, and the time of the acknowledgements 25.
        #expect(writer.pieces.map(\.count) == [94 + 66 + 25])
    }
}
