import Testing
import WiberClient

@Suite("Atomic batches and counters")
struct BatchAndCounterTests {
    private static func batch(_ messages: [(String, PublishOptions)]) -> AtomicBatch {
        var batch = AtomicBatch()
        for (name, options) in messages { batch.add("t.\(name)", Payload(name), options: options) }
        return batch
    }

    @Test(arguments: ServerKind.allCases)
    func `a batch is stored as a whole or not at all`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            // The largest batch takes 1,001 round trips, and each can be slow on a busy machine.
            let jetStream = JetStream(client, timeout: .seconds(100))
            let topic = try await jetStream.makeTopic("t", replicas: 1) {
                $0.allowsAtomicBatches = true
            }
            let plain = PublishOptions()
            let first = Self.batch([("a", .init(expectedLastSequence: 0)), ("b", .init(id: "b"))])
            #expect(try await jetStream.commit(first) == 1...2)
            #expect(try await jetStream.commit(Self.batch([("c", plain)])) == 3...3)

            let stale = PublishOptions(expectedLastSubjectSequence: 0)
            for (code, messages) in [
                (WiberError.Code.conflict, [("d", plain), ("a", stale), ("e", plain)]),
                (.alreadyExists, [("d", plain), ("e", PublishOptions(id: "b"))]),
                (.tooLarge, Array(repeating: ("d", plain), count: 1_001)), (.invalidArgument, []),
            ] {
                await expectError(code) { try await jetStream.commit(Self.batch(messages)) }
            }
            try await topic.update { $0.allowsAtomicBatches = false }
            await expectError(.unsupported) { try await jetStream.commit(first) }
            let stored = try await topic.ordered(follows: false).all()
            #expect(stored.map(\.payload.text) == ["a", "b", "c"])
        }
    }

    @Test func `only a commit without a reply leaves the outcome unknown`() async throws {
        try await withClient(.wiber) { client in
            let silent = try await client.subscribe("t.*")
            let jetStream = JetStream(client, timeout: .milliseconds(200))
            let (a, b) = (("a", PublishOptions()), ("b", PublishOptions()))
            await expectError(.timeout, mayBeStored: true) {
                try await jetStream.commit(Self.batch([b]))
            }
            await expectError(.timeout) { try await jetStream.commit(Self.batch([a, b])) }
            #expect(try await silent.texts(2) == ["b", "a"])
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `an increment returns the value, and counts once for each ID`(
        kind: ServerKind
    )
        async throws
    {
        try await withClient(kind) { client in
            let jetStream = client.jetStream
            let topic = try await jetStream.makeTopic("t", replicas: 1) { $0.isCounter = true }
            #expect(try await topic.counter("t.a") == 0)
            #expect(try await jetStream.increment("t.a", by: 5, id: "once") == 5)
            #expect(try await jetStream.increment("t.a", by: -7) == -2)
            #expect(try await jetStream.increment("t.a", by: 5, id: "once") == 5)
            #expect(try await topic.counter("t.a") == -2)
            #expect(try await jetStream.increment("t.b", by: .max) == .max)
            await expectError(.coding, mayBeStored: true) { try await jetStream.increment("t.b") }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a topic keeps the settings for schedules and fast ingest`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let topic = try await client.jetStream.makeTopic("t", replicas: 1) {
                ($0.allowsSchedules, $0.allowsFastIngest) = (true, true)
            }
            let settings = try await topic.info().configuration
            #expect(settings.allowsSchedules && settings.allowsFastIngest)
            #expect(!settings.allowsAtomicBatches && !settings.isCounter)
        }
    }
}
