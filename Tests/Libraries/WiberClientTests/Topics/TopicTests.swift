import Testing
import WiberClient

@Suite("Client: topics")
struct TopicTests {
    @Test(arguments: ServerKind.allCases)
    func `a topic is created, listed, updated and deleted`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let jetStream = client.jetStream
            let json: Payload = #"""
                {"name": "orders", "subjects": ["orders.>"], "max_consumers": 7,
                 "description": "\"é\u00e9\ud83d\ude00\n"}
                """#
            let topic = try await jetStream.createTopic(Topic.Configuration(json: json))
            try await jetStream.createTopic(Topic.Configuration(json: json))
            try await jetStream.createTopic("audit")
            await expectError(.alreadyExists) { try await jetStream.createTopic("orders") }
            await expectError(.refused) {
                try await jetStream.createTopic("overlap", subjects: ["orders.eu"])
            }
            await expectError(.invalidArgument) { try jetStream.topic("a.b") }
            #expect(try await jetStream.topics().map(\.configuration.name) == ["audit", "orders"])
            #expect(try await jetStream.topics(subject: "orders.eu").count == 1)
            let info = try await topic.update { ($0.maxAge, $0.maxMessages) = (.seconds(60), 5) }
            #expect(info.configuration.maxAge == .seconds(60))
            #expect(info.configuration.maxMessages == 5 && info.configuration.maxBytes == nil)
            #expect(info.configuration.description == "\"éé😀\n")
            #expect(try info.json().text.contains(#""max_consumers":7"#))
            #expect(info.created > .now - .seconds(600) && info.created < .now + .seconds(1))
            try await topic.delete()
            let error = await expectError(.topicNotFound) { try await topic.info() }
            #expect(error?.serverCode == 10_059 && error?.serverStatus == 404)
            await expectError(.topicNotFound) { try await topic.delete() }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `messages are read, counted, deleted and purged`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let jetStream = client.jetStream
            let topic = try await jetStream.makeTopic("orders", replicas: 1)
            try await jetStream.fill("orders.eu", with: 1...6)
            try await jetStream.publish(
                "orders.us",
                "7",
                headers: ["a": "b"],
                options: .init(id: "x")
            )
            let last = try #require(try await topic.lastMessage(on: "orders.us"))
            #expect(last.sequence == 7 && last.payload == "7")
            #expect(last.headers["a"] == "b" && last.id == "x")
            await expectError(.invalidArgument) { try await last.ack() }
            #expect(try await topic.lastMessage(on: "orders.none") == nil)
            #expect(try await topic.subjects() == ["orders.eu": 6, "orders.us": 1])
            try await topic.deleteMessage(at: 2)
            #expect(try await topic.message(at: 2) == nil)
            #expect(try await topic.message(at: 3)?.payload == "3")
            for sequence: UInt64 in [2, 99] {
                await expectError(.messageNotFound) { try await topic.deleteMessage(at: sequence) }
            }
            #expect(try await topic.purge(before: 1) == 0)
            #expect(try await topic.purge(before: 4) == 2)
            #expect(try await topic.purge(subject: "orders.eu", keeping: 1) == 2)
            #expect(try await topic.purge() == 2)
            let info = try await topic.info()
            #expect(info.messages == 0 && info.lastSequence == 7)
        }
    }

    @Test(
        arguments: [
            ("1970-01-01T00:00:01Z", 1_000_000_000), ("1970-01-01T01:00:00.25+01:00", 250_000_000),
            ("2026-01-31T12:00:00.1234567891Z", 1_769_860_800_123_456_789),
            ("0001-01-01T00:00:00Z", 0), ("9999-12-31T23:59:59Z", .max), ("yesterday", nil),
        ] as [(String, UInt64?)]
    )
    func `a time keeps its nanoseconds`(text: String, nanoseconds: UInt64?) {
        let time = UnixTime(rfc3339: text)
        #expect(time?.nanoseconds == nanoseconds)
        #expect(time.flatMap { UnixTime(rfc3339: $0.description) } == time)
    }
}
