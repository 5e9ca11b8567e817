import Testing
import WiberClient

@Suite("Client: servers")
struct HarnessTests {
    @Test(arguments: ServerKind.allCases, [1, 3])
    func `a client describes its server`(kind: ServerKind, nodes: Int) async throws {
        try await withServers(kind, nodes: nodes) { servers in
            let client = try await servers.connect()
            #expect(client.server.isWiber == (kind == .wiber))
            let topic = try await client.jetStream.createTopic("orders", replicas: nodes)
            _ = try await servers.leader(of: topic)
        }
    }
}
