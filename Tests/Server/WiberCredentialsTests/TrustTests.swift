import Foundation
import NIOCore
import NIOEmbedded
import NIOSSL
import Testing
import WiberAuth
import WiberBase
import WiberClient
import WiberCredentials
import X509

@Suite("The authorities and keys that a handshake accepts")
final class TrustTests {
    private let folder = FileManager.default.temporaryDirectory.path + "/wiber-\(UUID().uuidString)"
    private let root: TestAuthority
    private let ours: TestAuthority

    init() throws {
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
        root = try TestAuthority("root")
        ours = try TestAuthority("ours", by: root)
    }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    private func files(_ holder: TestAuthority) throws -> String {
        let stem = "\(folder)/\(UUID().uuidString)"
        try holder.write(to: stem)
        return stem
    }

    private func node(_ holder: TestAuthority, trusting anchor: TestAuthority) throws -> TLSContexts
    {
        let own = try files(holder)
        var port = TLSSettings.Port(certificateFile: own + ".pem", keyFile: own + ".key")
        port.authorityFile = try files(anchor) + ".ca"
        port.requiresCertificate = true
        var settings = TLSSettings()
        (settings.clients, settings.http, settings.peers) = (port, port, port)
        let identity = NodeIdentity(cluster: "c", node: "n1")
        return try TLSContexts(settings, node: identity, access: AccessPolicy())
    }

    private func client(
        _ holder: TestAuthority,
        trusting anchor: TestAuthority
    ) throws -> TLSConfiguration {
        let own = try files(holder)
        return try TLSOptions(
            caFile: files(anchor) + ".ca",
            certificateFile: own + ".pem",
            keyFile: own + ".key"
        ).makeConfiguration()
    }

    /// Returns the client's names as the server sees them, or `nil` if either side refuses.
    private func shakeHands(
        _ server: NIOSSLContext?,
        _ client: NIOSSLContext?,
        host: String = "localhost"
    ) throws -> [CertificateName]? {
        let accepting = NIOSSLServerHandler(context: try #require(server))
        let loop = EmbeddedEventLoop()
        let ends = [
            EmbeddedChannel(handler: accepting, loop: loop),
            EmbeddedChannel(handler: try #require(client).clientHandler(for: host), loop: loop),
        ]
        defer {
            for end in ends { end.close(promise: nil) }
            loop.advanceTime(by: .minutes(1))
        }
        do {
            for end in ends { end.connect(to: try .init(ipAddress: "::1", port: 1), promise: nil) }
            ends[1].writeAndFlush(ByteBuffer(string: "hello"), promise: nil)
            for turn in 0..<8 {
                while let bytes = try ends[turn % 2].readOutbound(as: ByteBuffer.self) {
                    try ends[1 - turn % 2].writeInbound(bytes)
                }
            }
        } catch {
            return nil
        }
        guard try ends[0].readInbound(as: ByteBuffer.self) != nil else { return nil }
        return accepting.peerCertificate.map(TLSContexts.names)
    }

    /// Whether each of the three ports admits a client, if it trusts only `anchor`.
    private func admits(_ holder: TestAuthority, trusting anchor: TestAuthority) throws -> Set<Bool>
    {
        let server = try node(root.issue(), trusting: anchor)
        let client = try NIOSSLContext(configuration: client(holder, trusting: root))
        return Set(
            try [server.clients, server.http, server.peers].map {
                try shakeHands($0, client) != nil
            }
        )
    }

    @Test func `an intermediate authority alone admits only the certificates below it`() throws {
        let lower = try TestAuthority("lower", by: ours)
        for issuer in [ours, lower] {
            #expect(try admits(issuer.issue(), trusting: ours) == [true])
        }
        let others = try [root, TestAuthority("sister", by: root), TestAuthority("ours", by: root)]
        for issuer in others { #expect(try admits(issuer.issue(), trusting: ours) == [false]) }
    }

    @Test func `validity and purposes hold for an intermediate authority and below it`() throws {
        let anchors = try [
            TestAuthority("expired", by: root, hours: -2...(-1)),
            TestAuthority("future", by: root, hours: 1...2),
            TestAuthority("servers", by: root, usages: [.serverAuth]),
            TestAuthority("holder", by: root, isAuthority: false),
        ]
        for anchor in anchors { #expect(try admits(anchor.issue(), trusting: anchor) == [false]) }
        for holder in try [ours.issue(hours: -2...(-1)), ours.issue(usages: [.serverAuth])] {
            #expect(try admits(holder, trusting: ours) == [false])
        }
        let forClients = try TestAuthority("clients", by: root, usages: [.clientAuth])
        #expect(try admits(forClients.issue(), trusting: forClients) == [true])
    }

    @Test func `a client and a dialing node trust an intermediate authority alone`() throws {
        let dialer = try node(ours.issue(), trusting: ours)
        let clients = try [client(ours.issue(), trusting: ours), #require(dialer.httpClient)]
            .map { try NIOSSLContext(configuration: $0) }
        let good = try node(ours.issue(), trusting: root)
        let bad = try node(TestAuthority("sister", by: root).issue(), trusting: root)
        for client in clients + [dialer.peers] {
            #expect(try shakeHands(good.peers, client) != nil)
            #expect(try shakeHands(bad.peers, client) == nil)
        }
        for client in clients {
            #expect(try shakeHands(good.clients, client, host: "example.com") == nil)
        }
    }

    @Test(arguments: TestAuthority.KeyType.allCases)
    func `every kind of key works for every holder`(type: TestAuthority.KeyType) throws {
        let issuer = try TestAuthority("ca", by: TestAuthority("top", type: type), type: type)
        let server = try node(issuer.issue(type: type), trusting: issuer)
        var configuration = try client(issuer.issue(type: type), trusting: issuer)
        for version in [TLSVersion.tlsv12, .tlsv13] {
            configuration.maximumTLSVersion = version
            let names = try shakeHands(server.clients, NIOSSLContext(configuration: configuration))
            #expect(names?.contains(.dns("localhost")) == true)
        }
        #expect(try shakeHands(server.peers, server.peers) != nil)
    }
}
