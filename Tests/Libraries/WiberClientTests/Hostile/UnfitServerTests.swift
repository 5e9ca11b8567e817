import Testing
import WiberClient

extension Hostile {
    @Suite("The client of a remote")
    struct UnfitServerTests {
        @Test func `it leaves a server that is cut off, but only for one that is not`() async throws
        {
            let greetings = Counter()
            try await FakeServer.run { peer in
                // The first connection only finds the address.
                let isCutOff = greetings.next() == 2
                peer.send(
                    #"INFO {"headers":true,"server_name":"\#(isCutOff ? "bad" : "good")","wiber_cut_off":\#(isCutOff)}"#
                        + "\r\n"
                )
            } script: { _, _ in
            } body: { other in
                let address = try await other.connect().server.address
                try await FakeServer.run { peer in
                    peer.send(
                        #"INFO {"headers":true,"wiber_cut_off":true,"connect_urls":["\#(address)"]}"#
                            + "\r\n"
                    )
                } script: { _, _ in
                } body: { first in
                    let client = try await first.connect {
                        $0.seeksHealthyServer = true
                        $0.pingInterval = .milliseconds(200)
                    }
                    try await eventually("The move") { !client.server.name.isEmpty }
                    #expect(client.server.name == "good")
                    try await client.close()
                }
            }
        }

        @Test func `it sends a node of 0.4 nothing that the node would misread`() async throws {
            try await FakeServer.run { peer in
                peer.send(#"INFO {"headers":true,"wiber_version":"0.4.0"}"# + "\r\n")
            } script: { _, _ in
            } body: { server in
                let queue = try await server.connect().jetStream.queue("mail")
                await expectError(.unsupported) { try await queue.job("a").skip() }
                for name in ["Wiber-Workflow", "Wiber-Replace-Id", "Wiber-Max-Attempts"] {
                    await expectError(.unsupported) {
                        try await queue.add("", headers: [name: "1"])
                    }
                }
            }
        }

        @Test func `it reports the start of a message`() async throws {
            try await FakeServer.run { operation, peer in
                if operation.subject == "ask" { peer.send("MSG a 1 1000\r\nstart") }
            } body: { server in
                let notices = Counter()
                let client = try await server.connect { $0.onPartialMessage = { notices.next() } }
                try await client.publish("ask")
                try await eventually("The notice") { notices.value > 0 && client.isConnected }
            }
        }
    }
}
