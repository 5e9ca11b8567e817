import Testing
import WiberClient

@Suite("Client: connections")
struct ConnectionTests {
    @Test(arguments: ServerKind.allCases)
    func `a client takes the first server that answers`(kind: ServerKind) async throws {
        try await withServers(kind) { servers in
            let urls = "nats://127.0.0.1:\(try Ports.take()), \(servers.nodes[0].address)"
            let client = try await WiberClient.connect(urls, options: .quiet)
            #expect(client.isConnected)
            #expect(client.server.address == servers.nodes[0].address)
            #expect(client.server.isWiber == (kind == .wiber))
            #expect(client.server.payloadMax == 1 << 20)
        }
    }

    @Test func `the error names each server that did not answer`() async throws {
        let addresses = try (0..<2).map { _ in "127.0.0.1:\(try Ports.take())" }
        let error = await expectError(.cannotConnect) {
            try await WiberClient.connect(addresses.joined(separator: ","), options: .quiet)
        }
        let reasons = addresses.map { "Cannot connect to \($0): Connection refused." }
        #expect(error?.message == reasons.joined(separator: " "))
    }

    @Test(arguments: [
        "", ",", "a:0", "a:65536", "a:b", "http://a", "a b", "[::1", "me:secret@", "me:secret%@a",
        "secret,b@a", "http://me:secret@a", "secret@a,other@b",
    ])
    func `an invalid URL is refused without showing a password`(url: String) async {
        let error = await expectError(.invalidArgument) { try await WiberClient.connect(url) }
        #expect(error?.message.contains("secret") == false)
    }

    @Test func `a timeout of zero is refused`() async {
        await expectError(.invalidArgument) {
            try await WiberClient.connect(options: .quiet { $0.timeout = .zero })
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `closing sends the buffered messages and ends everything`(kind: ServerKind) async throws {
        try await withServers(kind) { servers in
            let received = try await servers.connect().subscribe("news")
            let client = try await servers.connect()
            let (own, events) = (try await client.subscribe("other"), client.events())
            for number in 1...500 { try await client.publish("news", "\(number)") }
            try await client.close()
            #expect(try await received.texts(500) == (1...500).map(String.init))
            #expect(try await own.all().isEmpty)
            #expect(await events.first { _ in true } == nil)
            await expectError(.closed) { try await client.publish("news") }
            await expectError(.closed) { try await client.request("news") }
            await expectError(.closed) { try await client.subscribe("news") }
            await expectError(.closed) { try await client.jetStream.publish("news") }
            try await client.close()
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a reconnect restores subscriptions, then sends the buffer`(kind: ServerKind) async throws
    {
        try await withServers(kind) { servers in
            let client = try await servers.connect()
            let events = client.events()
            let plain = try await client.subscribe("news")
            let member = try await client.subscribe("news", queue: "readers")
            try await client.subscribe("gone").unsubscribe()
            let service = try await client.echo(on: "echo")
            defer { service.cancel() }
            #expect(try await client.request("echo", "before").payload == "before")
            servers.nodes[0].kill()
            #expect(try await events.disconnection().code == .disconnected)
            #expect(!client.isConnected)
            try await client.publish("news", "buffered")
            await expectError(.disconnected) {
                try await client.request("news", "never sent", within: .milliseconds(20))
            }
            try await servers.nodes[0].restart()
            try await events.reconnection()
            try await client.publish("news", "later")
            #expect(try await plain.texts(2) == ["buffered", "later"])
            #expect(try await member.texts(2) == ["buffered", "later"])
            #expect(try await client.request("echo", "after").payload == "after")
            try await eventually("No subscriber") { await client.isUnheard("gone") }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a client that gives up fails its waiting calls`(kind: ServerKind) async throws {
        try await withServers(kind) { servers in
            let client = try await servers.connect(
                options: .quiet { $0.reconnectTimeout = .milliseconds(100) }
            )
            let requests = try await client.subscribe("slow")
            let request = Task { try await client.request("slow") }
            _ = try await requests.texts(1)
            try await client.publish("unconfirmed")
            servers.nodes[0].kill()
            await expectError(.disconnected, mayBeStored: true) { try await request.value }
            await expectError(.disconnected) { try await requests.all() }
            await expectError(.disconnected) { try await client.publish("slow") }
            await expectError(.disconnected, mayBeStored: true) { try await client.close() }
            try await client.close()
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a frozen server is given up`(kind: ServerKind) async throws {
        try await withServers(kind) { servers in
            let client = try await servers.connect(
                options: .quiet { $0.pingInterval = .milliseconds(300) }
            )
            let (news, events) = (try await client.subscribe("news"), client.events())
            servers.nodes[0].pause()
            #expect(try await events.disconnection().message.contains("does not answer pings"))
            servers.nodes[0].resume()
            try await events.reconnection()
            // On a busy machine, the short ping interval can end this connection too.
            try await obtain("A message after the reconnect") {
                try await client.publish("news", "again")
                return try await news.next(within: .seconds(1))
            }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a client with one seed leaves a lame duck and a dead node`(kind: ServerKind) async throws
    {
        try await withServers(kind, nodes: 3) { servers in
            let (seed, others) = (servers.nodes[0], servers.others(than: servers.nodes[0]))
            let service = try await servers.connect(to: others[0]).echo(on: "echo")
            defer { service.cancel() }
            for node in servers.nodes {
                let probe = try await servers.connect(to: node)
                try await obtain("The service on \(node.name)") { try await probe.request("echo") }
            }
            let client = try await WiberClient.connect(seed.url, options: .quiet)
            let events = client.events()
            try await withThrowingTaskGroup { group in
                for _ in 0..<4 {
                    group.addTask {
                        repeat {
                            _ = try await client.request("echo")
                        } while client.server.address == seed.address
                    }
                }
                seed.enterLameDuckMode()
                try await group.waitForAll()
            }
            _ = await events.first { if case .lameDuck = $0 { true } else { false } }
            #expect(try await events.disconnection().message.contains("shutting down"))
            try await events.reconnection()
            let second = try servers.node(of: client)
            seed.kill()
            second.kill()
            #expect(try await events.reconnection().name == others.first { $0 !== second }?.name)
        }
    }
}
