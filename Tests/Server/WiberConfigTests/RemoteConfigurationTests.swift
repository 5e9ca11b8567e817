import Foundation
import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@testable import WiberConfig

@Suite("Remotes in a configuration")
struct RemoteConfigurationTests {
    private static let nodes = "\nnodes: [{id: a, host: h, port: 1}]\n"

    @Test func `a topic names a remote, whose password is never printed`() throws {
        let yaml = """
            remotes:
              - { name: east, urls: [tls://a:1, b], user: u, password: s3cret, tls: { ca_file: c } }
            topics: [{ name: t, mirror: { name: t, remote: east } }]
            """
        let cluster = try parse(yaml + Self.nodes)
        let remote = try #require(cluster.remotes.first)
        #expect(remote.urls == ["tls://a:1", "b"] && remote.tls?.authorityFile == "c")
        #expect(remote.login == .password(user: "u", Secret("s3cret")))
        #expect(!"\(remote)".contains("s3cret"))
        #expect(cluster.topics.first?.stream.copying.mirror?.fullName == "east/t" as ByteString)
    }

    @Test func `only an origin in another cluster has a deliver prefix and a mode`() throws {
        func origin(_ keys: String) throws -> TopicConfiguration.Origin? {
            try parse("topics: [{ name: t, sources: [{ name: s, \(keys) }] }]" + Self.nodes)
                .topics.first?.stream.copying.sources.first
        }
        #expect(try origin("domain: edge")?.mode == .standard)
        #expect(try origin("domain: edge, consume: false")?.mode == .passive)
        #expect(try origin("api: store.API, deliver: up.app")?.deliverPrefix == "up.app")
        for keys in ["consume: true", "domain: edge, deliver: 'up.>'"] {
            #expect(throws: ConfigurationError.self) { try origin(keys) }
        }
    }

    @Test func `the hubs of a leaf node can have the name that nats-server uses`() throws {
        let leaves = try ["hubs", "remotes"].map {
            try parse("leafnodes: { \($0): [{ urls: [h] }] }" + Self.nodes).edge.leaves
        }
        #expect(leaves[0] == leaves[1] && leaves[0].remotes.count == 1)
        let both = "leafnodes: { hubs: [], remotes: [] }" + Self.nodes
        let error = #expect(throws: ConfigurationError.self) { try parse(both) }
        #expect(error?.description.contains("another name") == true)
    }

    @Test func `a nats-server file names a file with the remotes`() throws {
        let file = FileManager.default.temporaryDirectory.appending(path: "\(UUID()).yaml")
        defer { try? FileManager.default.removeItem(at: file) }
        let options = try NATSServerOptions(text: "remotes_file: \"\(file.path)\"", path: "a.conf")
        #expect(throws: OptionError.self) { try options.configuration() }
        try Data("remotes: [{ name: old, urls: [h] }]".utf8).write(to: file)
        #expect(try options.configuration().remotes.map(\.name) == ["old"])
    }

    @Test(arguments: [
        ("{name: a}", "needs `name` and `urls`"), ("{name: a.b, urls: [h]}", "letters, digits"),
        ("{name: a, urls: ['nats://u:s3cret@h']}", "keys of their own"),
        ("{name: a, urls: [h], password: s3cret}", "both `user` and `password`"),
        ("{name: a, urls: [h], token: s3cret, nkey_file: f}", "only one of"),
        ("{name: a, urls: [h], tls: {key_file: k}}", "both `cert_file` and `key_file`"),
        ("{name: a, urls: [h]}, {name: a, urls: [i]}", "Duplicate remote"),
    ])
    func `an invalid remote is reported without its secret`(remotes: String, words: String) {
        let yaml = "remotes: [\(remotes)]" + Self.nodes
        let text = #expect(throws: ConfigurationError.self) { try parse(yaml) }?.description ?? ""
        #expect(text.contains(words) && !text.contains("s3cret"))
    }
}
