import Foundation
import Testing
import WiberBase
import WiberClient
import WiberManagementAPI

@testable import WiberAdminClient
@testable import WiberNodeClient

@Suite("Connection options, variables and contexts")
final class ConnectionSettingsTests {
    private let home = NSTemporaryDirectory() + "/wiber-test-\(UUID().uuidString)"

    init() throws {
        let folder = home + "/.config/nats"
        try FileManager.default.createDirectory(
            atPath: folder + "/context",
            withIntermediateDirectories: true
        )
        let files = [
            "context.txt": "work",
            "context/work.json": #"{"url":"work:1","token":"saved","ca":"~/ca.pem","creds":""}"#,
            "context/cloud.json": #"{"url":"cloud:1","creds":"user.creds"}"#,
        ]
        for (name, text) in files {
            try Data(text.utf8).write(to: URL(filePath: "\(folder)/\(name)"))
        }
    }

    deinit { try? FileManager.default.removeItem(atPath: home) }

    private func resolve(
        _ options: [ConnectionSettings.Key: String],
        _ variables: [String: String] = [:]
    ) throws -> Servers {
        try ConnectionSettings(options, environment: variables.merging(["HOME": home]) { $1 })
            .resolve()
    }

    @Test func `the selected context applies only if no server is named`() throws {
        let selected = try resolve([:])
        #expect(selected.addresses.map(\.host) == ["work"])
        #expect(selected.credentials == .token("saved"))
        #expect(selected.tls == TLSOptions(caFile: home + "/ca.pem"))
        for named in try [resolve([.server: "a"]), resolve([:], ["NATS_URL": "a"])] {
            #expect(named.credentials == nil && named.tls == nil)
        }
    }

    @Test func `the command line overrides variables`() throws {
        let variables = ["WIBER_SERVER": "a", "WIBER_USER": "bob", "WIBER_PASSWORD": "p"]
        #expect(try resolve([:], variables).credentials == .user("bob", password: "p"))
        #expect(try resolve([.user: "al"], variables).credentials == .user("al", password: "p"))
        #expect(try resolve([.token: "t"], variables).credentials == .token("t"))
        #expect(try resolve([.server: "tls://t@b"], variables).credentials == .token("t"))
        let named = try resolve([.context: "work"], variables)
        #expect(named.credentials == .token("saved") && named.addresses[0].host == "work")
    }

    @Test func `incomplete and conflicting settings are refused without showing a secret`() {
        let cases: [[ConnectionSettings.Key: String]] = [
            [.user: "a"], [.password: "secret"], [.token: "secret", .nkey: "a"], [.key: "a"],
            [.context: "cloud"], [.context: "missing"], [.server: "a:secret@b:0"],
        ]
        for options in cases {
            let error = #expect(throws: ClientError.self) { try self.resolve(options) }
            #expect(error?.description.contains("secret") == false)
        }
    }

    @Test(arguments: ["192.0.2.1", "127.example.invalid"])
    func `a command with TLS keeps its credentials from a remote plain HTTP port`(
        host: String
    ) async throws {
        var client = NodeHTTPClient(ServerAddress(host: host, port: 1))
        client.login = HTTPLogin(servers: try Servers("tls://token@a"))
        let error = await #expect(throws: ClientError.self) {
            _ = try await client.send("GET", "/")
        }
        #expect(error?.failure.code == .tls)
    }

    @Test(arguments: ["tls://token@", "nats://a:b%0D%0APING@"])
    func `a login is neither downgraded nor split into two requests`(start: String) throws {
        let info = #"INFO {"wiber_version":"0","auth_required":true}"#
        let server = try FakeServer(handshake: info) { _, _ in .lines(["OK"]) }
        #expect(throws: ClientError.self) {
            try LineClient(servers: server.address.replacing("nats://", with: start))
        }
        #expect(server.lines.isEmpty)
    }

    @Test func `a silent server suggests the handshake first`() throws {
        let server = try FakeServer(handshake: nil) { _, _ in .lines([]) }
        let connection = try Connection(ServerAddress.list(server.address)[0])
        connection.timeout = 1
        let error = #expect(throws: ClientError.self) { try connection.readInfo(tls: nil) }
        #expect(error?.description.contains("--tlsfirst") == true)
    }
}
