import Foundation
import Testing
import WiberClient

extension Hostile {
    @Suite("Connections")
    struct HostileConnectionTests {
        @Test(
            arguments: [
                ("", .timeout), (FakeServer.info, .timeout), ("INFO {\"hea", .timeout),
                ("HTTP/1.1 400 Bad Request\r\n", .protocolViolation),
                ("INFO []\r\n", .protocolViolation),
                ("INFO {}\r\n", .unsupported),
                ("PONG\r\n" + FakeServer.info, .protocolViolation),
                ("INFO {\"tls_required\":true}\r\nPONG\r\n", .protocolViolation),
                (FakeServer.info + "-ERR 'Authentication Timeout'\r\n", .refused),
            ] as [(String, WiberError.Code)]
        )
        func `a bad handshake fails the connect`(text: String, cause: WiberError.Code) async throws
        {
            let greet: @Sendable (FakeServer.Peer) -> Void = { $0.send(text) }
            try await FakeServer.run(greet: greet, script: nil) { server in
                let error = await expectError(.cannotConnect) {
                    try await server.connect {
                        if cause == .timeout { $0.connectTimeout = .milliseconds(100) }
                    }
                }
                #expect((error?.cause as? WiberError)?.code == cause)
                #expect(error?.localizedDescription == error?.description)
            }
        }

        @Test(arguments: [
            "\u{0}\u{1}\u{2}\r\n", "MSG a 0 -1\r\n", "MSG a 0 100663297\r\n", "MSG a 0\r\n",
            "MSG a 0 99999999999999999999\r\n", "HMSG a 0 9 3\r\nabc\r\n", "MSG a 0 1\r\nabc\r\n",
            "INFO {\r\n", "INFO {\"a\":1e}\r\n", "INFO {\"\\ud800\":\"\\u12\"}\r\n",
        ])
        func `garbage ends the connection`(text: String) async throws {
            try await expectViolation { $0.send(text) }
        }

        @Test(arguments: ["INFO ", "MSG ", "MSG a 0 ", "-ERR '"])
        func `an endless line ends the connection`(start: String) async throws {
            try await expectViolation { peer in
                peer.send(start)
                peer.flood("1")
            }
        }

        @Test func `deeply nested JSON ends the connection`() async throws {
            let nested =
                String(repeating: "[", count: 30_000) + String(repeating: "]", count: 30_000)
            try await expectViolation { $0.send("INFO {\"a\":\(nested)}\r\n") }
        }

        private func expectViolation(
            _ act: @escaping @Sendable (FakeServer.Peer) -> Void
        ) async throws {
            try await FakeServer.run { operation, peer in
                if operation.subject == "ask" { act(peer) }
            } body: { server in
                let client = try await server.connect()
                let error = await expectError(.disconnected, mayBeStored: true) {
                    try await client.request("ask")
                }
                #expect((error?.cause as? WiberError)?.code == .protocolViolation)
                try await client.flush()
            }
        }

        @Test(arguments: [true, false])
        func `a truncated message is never delivered`(closes: Bool) async throws {
            try await FakeServer.run { operation, peer in
                guard operation.subject == "ask" else { return }
                peer.send("MSG \(operation.replyTo ?? "") 0 67108864\r\nonly this")
                if closes { peer.close() }
            } body: { server in
                let client = try await server.connect()
                await expectError(closes ? .disconnected : .timeout, mayBeStored: true) {
                    try await client.request("ask", within: .milliseconds(closes ? 30_000 : 100))
                }
            }
        }

        @Test func `invalid text and unknown subscriptions do no harm`() async throws {
            let blocks: [[UInt8]] = [
                [], [10], [13], [0xFF, 10, 58, 10, 0xC3, 58, 0xFF], Array("NATS/1.0 -\u{e9}".utf8),
                Array("NATS/1.0 50".utf8), Array("\nWiber-After: -1\n\n\n:\r".utf8),
            ]
            try await FakeServer.run { operation, peer in
                guard operation.subject == "ask" else { return }
                for id in ["7", "-1", "x", "18446744073709551616", "9999999999999999999"] {
                    peer.send("MSG a \(id) 0\r\n\r\n")
                }
                // The client cuts a reply's subject at a fixed byte, here inside a character.
                for start in ["", "a", "aa", "aaa"] {
                    peer.send("MSG \(start)\(String(repeating: "😀", count: 12)) 0 0\r\n\r\n")
                }
                for block in blocks {
                    let sizes = " \(block.count) \(block.count + 1)\r\n"
                    peer.send("HMSG ".utf8 + [0xFF] + " 1 ".utf8 + [0xC3] + sizes.utf8)
                    peer.send(block + [0xFF, 13, 10])
                }
                peer.reply(to: operation, "done")
            } body: { server in
                let client = try await server.connect { $0.keepsCausalOrder = true }
                let subscription = try await client.subscribe("news")
                #expect(try await client.request("ask").payload == "done")
                let messages = try await subscription.prefix(blocks.count).all()
                #expect(messages.map(\.headers.count) == [0, 0, 0, 1, 0, 0, 1])
                #expect(messages.allSatisfy { $0.status == nil && $0.payload.text == "\u{FFFD}" })
            }
        }

        @Test(arguments: [
            "PING\r\n", "PONG\r\n", "+OK\r\n", "-ERR 'Permissions Violation for \"\"'\r\n",
            "MSG a 9 0\r\n\r\n", "MSG a 0 0\r\n\r\n",
            #"INFO {"ldm":true,"connect_urls":["127.0.0.1:1"]}"# + "\r\nINFO {}\r\n",
        ])
        func `deadlines hold during a flood from a server that does not read`(
            text: String
        ) async throws {
            try await FakeServer.run { operation, peer in
                guard operation.subject == "ask" else { return }
                peer.stopReading()
                peer.flood(text)
            } body: { server in
                let client = try await server.connect()
                await expectError(.timeout, mayBeStored: true) {
                    try await client.request("ask", within: .milliseconds(200))
                }
                try await client.close()
            }
        }

        @Test func `a flood of messages stays within the buffer`() async throws {
            try await FakeServer.run { operation, peer in
                if operation.subject == "start" { peer.flood("MSG news 1 1\r\na\r\n") }
            } body: { server in
                let client = try await server.connect()
                let news = try await client.subscribe("news", buffer: .init(messages: 10))
                try await client.publish("start")
                try await eventually("Dropped messages") { news.droppedMessages > 1_000 }
                news.unsubscribe()
                #expect(try await news.texts(10).count == 10)
                await expectError(.slowConsumer) { try await news.all() }
                #expect(try await news.all().isEmpty)
            }
        }

        @Test func `closing waits for the messages of a cancelled flush`() async throws {
            try await FakeServer.run { operation, peer in
                if operation.verb == "PING" { peer.stopReading() }
            } body: { server in
                let client = try await server.connect { $0.timeout = .milliseconds(200) }
                try await client.publish("news", "unconfirmed")
                let flush = Task { try await client.flush() }
                await expectError(.timeout, mayBeStored: true) {
                    try await client.request("a", within: .milliseconds(50))
                }
                flush.cancel()
                _ = await flush.result
                await expectError(.timeout, mayBeStored: true) { try await client.close() }
            }
        }

        @Test func `publishing to a server that does not read times out`() async throws {
            try await FakeServer.run { operation, peer in
                if operation.verb == "PING" { peer.stopReading() }
            } body: { server in
                let client = try await server.connect { $0.timeout = .milliseconds(200) }
                // The send buffer, the write in progress and the kernel together hold less.
                await expectError(.timeout) {
                    for _ in 0..<64 { try await client.publish("news", Payload(size: 1 << 20)) }
                }
                await expectError(.timeout, mayBeStored: true) { try await client.close() }
                #expect(!client.isConnected)
            }
        }

        @Test(arguments: [true, false])
        func `a server that keeps hanging up is tried ever more rarely`(greets: Bool) async throws {
            let count = Counter()
            try await FakeServer.run { peer in
                if count.next() == 1 || greets { peer.send(FakeServer.info) } else { peer.close() }
            } script: { operation, peer in
                if operation.subject == "start" || count.value > 1 { peer.close() }
            } body: { server in
                let client = try await server.connect()
                let start = ContinuousClock.now
                try await client.publish("start")
                try await eventually("Five attempts") { server.accepted > 5 }
                // Each pause is at least half of 50, 100, 200, 400 and 800 ms.
                #expect(.now - start >= .milliseconds(775))
                withExtendedLifetime(client) {}
            }
        }
    }
}
