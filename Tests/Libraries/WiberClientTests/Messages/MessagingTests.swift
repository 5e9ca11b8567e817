import Foundation
import Testing
import WiberClient

@Suite("Client: core messaging")
struct MessagingTests {
    struct Order: Codable, Equatable {
        var number = 17
        var placed = Date(timeIntervalSince1970: 1_700_000_000.25)
    }

    @Test(arguments: ServerKind.allCases)
    func `a message arrives as it was published`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let subscription = try await client.subscribe("orders.*.>")
            let sent = [
                try Message(subject: "orders.eu.empty"),
                try Message(subject: "orders.eu.bytes", payload: Payload(0...UInt8.max)),
                try Message(subject: "orders.eu.größe", payload: Payload(size: 1 << 20)),
                try Message(
                    subject: "orders.eu.json",
                    payload: .json(Order()),
                    headers: ["Tag": "a", "Empty": "", "Tag": "b: ü"],
                    replyTo: "answers"
                ),
            ]
            try await client.publish("orders.eu", "matches no subscription")
            for message in sent {
                try await client.publish(
                    message.subject,
                    message.payload,
                    headers: message.headers,
                    replyTo: message.replyTo
                )
            }
            let received = try await subscription.prefix(4).all()
            try #require(received == sent)
            #expect(received[3].headers.values(for: "Tag") == ["a", "b: ü"])
            #expect(try received[3].payload.decode() == Order())
            await expectError(.coding) { try received[1].payload.decode(Order.self) }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `an invalid message is refused before it is sent`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let all = try await client.subscribe(">")
            let long = String(repeating: "a", count: 4_000)
            for subject in ["", "a b", "a..b", "a.", "a.*", ">", "a\r\nPING", long + "a"] {
                await expectError(.invalidArgument) { try await client.publish(subject) }
            }
            for headers: Headers in [["a b": ""], ["": "a"], ["a:": ""], ["a": "b\r\nc: d"]] {
                await expectError(.invalidArgument) {
                    try await client.publish("a", headers: headers)
                }
            }
            await expectError(.invalidArgument) { try await client.publish(long, replyTo: long) }
            await expectError(.invalidArgument) { try await client.subscribe("a.>.b") }
            await expectError(.invalidArgument) { try await client.subscribe(long, queue: long) }
            await expectError(.tooLarge) {
                try await client.publish("a", Payload(size: 1 << 20), headers: ["a": "b"])
            }
            try await client.publish(long, "first")
            #expect(try await all.texts(1) == ["first"])
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `each request gets its own reply or error`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let service = try await client.echo(on: "echo")
            defer { service.cancel() }
            try await withThrowingTaskGroup { group in
                for number in 0..<100 {
                    group.addTask {
                        let headers: Headers = ["Number": "\(number)"]
                        let reply = try await client.request("echo", "\(number)", headers: headers)
                        #expect(reply.payload == "\(number)" && reply.headers == headers)
                    }
                }
                try await group.waitForAll()
            }
            await expectError(.noResponders) { try await client.request("nobody") }
            let silent = try await client.subscribe("silent")
            await expectError(.timeout, mayBeStored: true) {
                try await client.request("silent", within: .milliseconds(20))
            }
            let request = Task { try await client.request("silent", within: .seconds(Int64.max)) }
            _ = try await silent.texts(2)
            request.cancel()
            await expectError(.cancelled, mayBeStored: true) { try await request.value }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a request collects replies up to a count or a time`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let services = [try await client.echo(on: "echo"), try await client.echo(on: "echo")]
            defer { for service in services { service.cancel() } }
            #expect(try await client.requestMany("echo", count: 1).count == 1)
            #expect(try await client.requestMany("echo", count: 2).count == 2)
            try await eventually("Both replies in time") {
                try await client.requestMany("echo", count: 3, within: .milliseconds(200)).count
                    == 2
            }
            await expectError(.noResponders) { try await client.requestMany("nobody", count: 2) }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a queue group shares messages, and draining loses none`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let first = try await client.subscribe("jobs", queue: "workers")
            let second = try await client.subscribe("jobs", queue: "workers")
            for number in 0..<200 { try await client.publish("jobs", "\(number)") }
            try await first.drain()
            for number in 200..<300 { try await client.publish("jobs", "\(number)") }
            try await second.drain()
            let shares = [try await first.all(), try await second.all()]
                .map { $0.compactMap { Int($0.payload.text) } }
            #expect(!shares[0].isEmpty && shares[0].allSatisfy { $0 < 200 })
            #expect(shares.joined().sorted() == Array(0..<300))
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `an overflow is reported where it happened`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let failing = try await client.subscribe("news", buffer: .init(messages: 2))
            let logging = try await client.subscribe(
                "news",
                buffer: .init(bytes: 10, overflow: .log)
            )
            for number in 1...5 { try await client.publish("news", "\(number)") }
            try await client.flush()
            #expect(try await failing.texts(1) == ["1"])
            #expect(try await logging.texts(1) == ["1"])
            try await client.publish("news", "6")
            try await client.flush()
            #expect(try await failing.texts(1) == ["2"])
            let error = await expectError(.slowConsumer) { try await failing.texts(1) }
            #expect(error?.message.contains("Dropped 3 messages") == true)
            #expect(try await failing.texts(1) == ["6"])
            #expect(try await logging.texts(2) == ["2", "6"])
            #expect(failing.droppedMessages == 3 && logging.droppedMessages == 3)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `cancelling a task or leaving a loop unsubscribes`(kind: ServerKind) async throws {
        try await withClient(kind) { client in
            let kept = try await client.subscribe("cancelled")
            let reader = Task { try await kept.all() }
            #expect(await !client.isUnheard("cancelled"))
            reader.cancel()
            _ = try await reader.value
            await expectError(.noResponders) { try await client.request("cancelled") }
            #expect(kept.subject == "cancelled")

            let loop = Task { for try await _ in try await client.subscribe("left") { break } }
            try await eventually("The subscription") { await !client.isUnheard("left") }
            try await eventually("Its end") { await client.isUnheard("left") }
            try await loop.value
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a client can ignore its own messages`(kind: ServerKind) async throws {
        try await withClient(kind, options: .quiet { $0.receivesOwnMessages = false }) { client in
            let news = try await client.subscribe("news")
            try await client.publish("news")
            try await client.flush()
            #expect(try await news.next(within: .zero) == nil)
        }
    }
}
