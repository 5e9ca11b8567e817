import Testing
import WiberClient
import WiberEmbedded

@Suite("An embedded node with users", .timeLimit(.minutes(3)))
struct CredentialTests {
    @Test func `only a client with credentials connects`() async throws {
        let password = "correct horse"
        var settings = EmbeddedNode.Options()
        settings.configuration = """
            auth_timeout: 60s
            authorization: { users: [{ user: alice, password: \(password) }] }
            """
        settings.clientCredentials = .user("alice", password: password)
        try await withWiberNode(settings) { node throws in
            #expect(try await node.storeNote() == 1)
            let url = node.url
            let anonymous = await #expect(throws: WiberError.self) {
                try await WiberClient.connect(url)
            }
            #expect(anonymous?.code == .authenticationFailed)

            // The documentation shows this code. Here, the file does not exist.
            let unreadable = await #expect(throws: WiberError.self) {
                var options = WiberClient.Options()
                options.credentials = .user("alice", password: password)
                options.tls = TLSOptions(caFile: "my-certs/ca.pem")
                let client = try await WiberClient.connect(url, options: options)
                try await client.close()
            }
            #expect(unreadable?.code == .invalidArgument)
        }
    }
}
