import Testing
import WiberBase
import WiberMeta

@Suite("The encoding of a topic's phase")
struct PhaseCodingTests {
    private static let identity = UniqueID(high: 3, low: 4)

    private static func following(seed: GroupID?) -> TopicConfiguration {
        TopicConfiguration(
            following: MetaCommandTests.full,
            on: "east",
            supervisor: GroupID(3),
            seed: seed,
            identity: identity,
            in: .global
        )
    }

    private static func restoring(receiver: NodeID?) -> TopicConfiguration {
        var sample = MetaCommandTests.restored
        sample.phase = .restoring(receiver: receiver)
        sample.startsParked = true
        return sample
    }

    static var samples: [TopicConfiguration] {
        let active = MetaCommandTests.full
        let saved = active.asSaved(GroupID(5), epoch: 1)
        let migrating = TopicConfiguration(
            migrating: active,
            on: "east",
            verifiedBefore: Sequence(4),
            identity: identity,
            in: .global
        )
        return [
            active,
            restoring(receiver: nil),
            restoring(receiver: NodeID(2)),
            following(seed: nil),
            following(seed: GroupID(5)),
            migrating,
            active.frozen(history: identity),
            active.frozen(history: .zero),
            active.parked,
            saved,
            saved.frozen(history: identity),
            active.asSaved(GroupID(5), epoch: 1, successor: MetaCommandTests.successor),
        ]
    }

    @Test(arguments: samples)
    func `every phase round-trips`(sample: TopicConfiguration) throws {
        #expect(try MetaCommand.decodeTopic(MetaCommand.encode(sample)) == sample)
    }

    @Test func `a restoring topic with stored settings is refused`() {
        var sample = topic("t", []).parked
        sample.restoredFrom = Self.identity
        var bytes = MetaCommand.encode(sample)
        var identity: [UInt8] = []
        Self.identity.encode(into: &identity)
        // The flags precede the identity, and the receiver follows it.
        guard let start = bytes.indices.first(where: { bytes[$0...].starts(with: identity) }) else {
            Issue.record("The encoding lacks the identity.")
            return
        }
        bytes[start - 1] |= 8
        bytes.insert(contentsOf: [UInt8](repeating: 0, count: 8), at: start + identity.count)
        #expect(throws: CodecError.invalid(field: "phase", value: 0)) {
            try MetaCommand.decodeTopic(bytes)
        }
    }

    @Test func `a saved topic is saved again after a time as a frozen one`() {
        let saved = MetaCommandTests.full.asSaved(GroupID(5), epoch: 1)
        #expect(saved.frozen(history: Self.identity).promoted == saved)
    }
}
