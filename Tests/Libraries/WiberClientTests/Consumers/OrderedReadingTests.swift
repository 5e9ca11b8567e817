import Testing
import WiberClient

@Suite("Client: ordered reading")
struct OrderedReadingTests {
    @Test(arguments: ServerKind.allCases)
    func `a read starts at its position and ends when caught up`(kind: ServerKind) async throws {
        try await withJobs(kind, count: 3) { topic in
            try await topic.jetStream.fill("jobs.old", with: 4...5)
            func read(_ start: StartPosition, _ filters: String...) async throws -> [UInt64] {
                let messages = try await topic.ordered(
                    filters: filters,
                    from: start,
                    follows: false
                )
                let sequences = try await messages.all().map(\.sequence)
                #expect(messages.initialCount == UInt64(sequences.count))
                return sequences
            }
            let time = try #require(try await topic.message(at: 4)?.time)
            #expect(try await read(.all) == [1, 2, 3, 4, 5])
            #expect(try await read(.all, "jobs.new", "jobs.none") == [1, 2, 3])
            #expect(try await read(.all, "jobs.none") == [])
            #expect(try await read(.new) == [])
            #expect(try await read(.last, "jobs.new") == [3])
            #expect(try await read(.lastPerSubject) == [3, 5])
            #expect(try await read(.sequence(3)) == [3, 4, 5])
            #expect(try await read(.time(time)) == [4, 5])
            let bare = try await topic.ordered(headersOnly: true, follows: false).all()
            #expect(bare.map(\.headers["Nats-Msg-Size"]) == ["1", "1", "1", "1", "1"])
            try await eventually("The consumers' deletion", within: .seconds(20)) {
                try await topic.consumers().isEmpty
            }
        }
    }

    @Test(arguments: ServerKind.allCases, [StartPosition.new, .last])
    func `a lost consumer is replaced at the same position`(
        kind: ServerKind,
        start: StartPosition
    ) async throws {
        try await withJobs(kind, count: 3) { topic in
            func deleteConsumers() async throws {
                for info in try await topic.consumers() {
                    try await topic.consumer(info.configuration.name).delete()
                }
            }
            var reader = try await topic.ordered(from: start).makeAsyncIterator()
            try await deleteConsumers()
            try await topic.jetStream.fill("jobs.new", with: 4...5)
            for sequence: UInt64 in (start == .new ? 4 : 3)...5 {
                #expect(try await reader.next()?.sequence == sequence)
            }
            try await deleteConsumers()
            try await topic.jetStream.publish("jobs.new")
            #expect(try await reader.next()?.sequence == 6)
            try await topic.delete()
            try await topic.jetStream.makeTopic("jobs", replicas: 1)
            await expectError(.topicNotFound) { try await reader.next() }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a cancelled read cannot pass for a complete one`(kind: ServerKind) async throws {
        try await withJobs(kind, count: 3) { topic in
            func readWhileCancelled(follows: Bool) async throws -> [TopicMessage] {
                let messages = try await topic.ordered(follows: follows)
                return try await Task {
                    withUnsafeCurrentTask { $0?.cancel() }
                    return try await messages.all()
                }.value
            }
            let followed = try await readWhileCancelled(follows: true)
            #expect(followed.isEmpty)
            await expectError(.cancelled) { try await readWhileCancelled(follows: false) }
        }
    }
}
