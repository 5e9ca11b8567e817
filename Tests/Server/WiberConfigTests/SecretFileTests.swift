import Foundation
import Testing
import WiberAuth
import WiberConfig
import WiberShardContext

@Suite("Secrets in files")
struct SecretFileTests {
    /// The key of each secret, and a section in which `%` stands for its entry.
    static let places = [
        ("password", "remotes: [{ name: east, urls: ['nats://east'], user: a, % }]"),
        ("token", "remotes: [{ name: east, urls: ['nats://east'], % }]"),
        ("password", "leafnodes: { hubs: [{ urls: ['nats-leaf://hub:7422'], user: a, % }] }"),
        ("token", "leafnodes: { hubs: [{ urls: ['nats-leaf://hub:7422'], % }] }"),
        (
            "client_secret",
            "authorization: { oidc: [{ issuer: 'https://example.com', audience: a,"
                + " rules: [{ claims: { sub: a }, role: admin }], console: { client_id: a, % } }] }"
        ),
    ]

    private let file = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)

    private func cluster(_ section: String, _ entry: String) throws -> ClusterConfiguration {
        let nodes = "nodes: [{ id: n1, host: localhost, port: 1 }]\n"
        return try parse(nodes + section.replacingOccurrences(of: "%", with: entry))
    }

    @Test(arguments: places)
    func `a file can replace a secret`(key: String, section: String) throws {
        let entry = "\(key)_file: \(file.path)"
        #expect(throws: ConfigurationError.self) { try cluster(section, entry) }
        try Data("secret\n".utf8).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        let found = try cluster(section, entry)
        let expected = try cluster(section, "\(key): secret")
        #expect(found.remotes == expected.remotes)
        #expect(found.edge.leaves == expected.edge.leaves)
        #expect(found.access == expected.access)
        #expect(throws: ConfigurationError.self) { try cluster(section, "\(key): a, \(entry)") }
    }

    @Test(arguments: places)
    func `a reload applies a changed file, or reports it`(key: String, section: String) throws {
        let entry = "\(key)_file: \(file.path)"
        try Data("old".utf8).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        let old = try cluster(section, entry)
        #expect(try cluster(section, entry).startupSettings == old.startupSettings)
        try Data("new".utf8).write(to: file)
        let new = try cluster(section, entry)
        let isApplied = new.access != old.access || new.remotes != old.remotes
        let needsRestart = new.startupSettings != old.startupSettings
        #expect(isApplied != needsRestart)
    }
}
