import Foundation
import Synchronization
import Testing
import WiberClient

extension Hostile {
    @Suite("Logins")
    struct HostileLoginTests {
        @Test func `a client that asks for TLS never continues without it`() async throws {
            try await FakeServer.run { _, _ in
                Issue.record("The client spoke in plain text.")
            } body: { server in
                await expectError(.tlsFailed) { try await server.connect { $0.tls = TLSOptions() } }
            }
        }

        @Test(arguments: ["{}", "{\u{301}", "wiber-http:abc"])
        func `an NKey does not sign reserved text`(nonce: String) async throws {
            try await FakeServer.run { peer in
                peer.send(#"INFO {"headers":true,"nonce":"\#(nonce)"}"# + "\r\n")
            } script: { _, _ in
                Issue.record("The client signed the nonce.")
            } body: { server in
                let key = try Credentials.nkey(seed: TestKey.seed)
                let error = await expectError(.cannotConnect) {
                    try await server.connect { $0.credentials = key }
                }
                #expect((error?.cause as? WiberError)?.code == .protocolViolation)
            }
        }

        @Test func `CVE-2020-26149: CONNECT carries a signature, and never the key`() throws {
            let fields = try Credentials.nkey(seed: TestKey.seed).connectFields(nonce: "abc")
            #expect(fields.keys.sorted() == ["nkey", "sig"])
            #expect(fields["nkey"] == TestKey.publicKey)
        }

        @Test func `a client reads its credentials file again when it reconnects`() async throws {
            let file = URL(filePath: NSTemporaryDirectory()).appending(path: "\(UUID()).creds")
            defer { try? FileManager.default.removeItem(at: file) }
            @Sendable func write(jwt: String) throws {
                try Data("-----BEGIN NATS USER JWT-----\n\(jwt)\n\n\(TestKey.seed)\n".utf8).write(
                    to: file
                )
            }
            try write(jwt: "eyJold")
            try await FakeServer.run { peer in
                peer.send(#"INFO {"headers":true,"nonce":"abc"}"# + "\r\n")
            } script: { operation, peer in
                if operation.subject == "close" { peer.close() }
                if operation.subject == "who" {
                    peer.reply(to: operation, peer.login.withLock { $0 })
                }
            } body: { server in
                let credentials = try Credentials.file(file.path)
                let client = try await server.connect { $0.credentials = credentials }
                let first = try await client.request("who").payload.text
                #expect(first.contains(#""jwt":"eyJold""#) && !first.contains(TestKey.seed))
                try write(jwt: "eyJnew")
                await #expect(throws: WiberError.self) { try await client.request("close") }
                #expect(try await client.request("who").payload.text.contains(#""jwt":"eyJnew""#))
                try await client.close()
            }
        }

        @Test func `a client stops reconnecting after three rejections`() async throws {
            let count = Counter()
            try await FakeServer.run { peer in
                peer.send(
                    FakeServer.info + (count.next() > 1 ? "-ERR 'Authorization Violation'\r\n" : "")
                )
            } script: { operation, peer in
                if operation.subject == "start" { peer.close() }
            } body: { server in
                let client = try await server.connect()
                let news = try await client.subscribe("news")
                try await client.publish("start")
                await expectError(.authenticationFailed) { try await news.all() }
                #expect(count.value == 4)
            }
        }

        @Test func `the code 403 is a denial, as a status and in a response`() async throws {
            try await FakeServer.run { operation, peer in
                if operation.subject == "get" {
                    peer.reply(to: operation, status: "403 Forbidden")
                } else if operation.verb == "PUB" {
                    peer.reply(to: operation, #"{"error":{"code":403}}"#)
                }
            } body: { server in
                let client = try await server.connect()
                await expectError(.permissionDenied) { try await client.request("get") }
                await expectError(.permissionDenied) { try await client.jetStream.topics() }
            }
        }
    }
}
