import Foundation
import Testing
import WiberBase
import WiberShardContext

@testable import WiberConfig

@Suite("Configuration: the archive")
struct ArchiveConfigurationTests {
    private let nodes = "nodes: [{ id: a, host: 10.0.0.1, port: 4222 }]\n"

    @Test func `a directory needs no other setting`() throws {
        #expect(try parse(nodes).node("a").archive == nil)
        let cluster = try parse(nodes + "archive: { directory: /mnt/a }")
        #expect(cluster.archive?.location.place == .directory("/mnt/a"))
        #expect(try cluster.node("a").archive == ArchiveSettings())
        #expect(cluster.startupSettings["archive"] != nil)
    }

    @Test func `every option of a bucket is read`() throws {
        let yaml = """
            archive:
              url: s3://old/a/b/
              endpoint: https://s3.test:9000
              region: eu-1
              path_style: false
              credentials_file: credentials
              ca_file: ca.pem
              key_file: keys
              interval: 5s
              cache: 8MiB
            """
        let cluster = try parse(nodes + yaml)
        var expected = try ArchiveLocation("s3://old/a/b")
        (expected.endpoint, expected.region) = ("https://s3.test:9000", "eu-1")
        (expected.usesPathStyle, expected.credentialsFile) = (false, "credentials")
        (expected.caFile, expected.keyFile) = ("ca.pem", "keys")
        #expect(cluster.archive?.location == expected)
        #expect(expected.place == .bucket("old", prefix: "a/b"))
        let settings = try #require(try cluster.node("a").archive)
        #expect(settings.interval == .seconds(5) && settings.cacheBytes == 8 << 20)
    }

    @Test(arguments: [
        ("{}", "needs either"), ("{directory: /a, url: 's3://old'}", "needs either"),
        ("/mnt/a", "mapping"), ("{directory: ''}", "non-empty"),
        ("{directory: 's3://old'}", "Use `url`"), ("{url: old}", "s3://BUCKET/PREFIX"),
        ("{url: 'https://s3.test/old'}", "as the endpoint"), ("{url: 's3://'}", "at least 3"),
        ("{url: 's3://old/../a'}", "`..`"), ("{directory: /a, region: r}", "only to a `url`"),
        ("{url: 's3://id:s3cret/x@old'}", "may not have credentials"),
        ("{url: 's3://old?secret=s3cret'}", "may not have credentials"),
        ("{url: 's3://old', endpoint: 'http://id:s3cret@h'}", "may not have credentials"),
        ("{url: 's3://old', secret_access_key: s3cret}", "may not contain secrets"),
        ("{url: 's3://old', key: s3cret}", "`key_file`"),
        ("{url: 's3://old', endpoint: 'h:9000'}", "without a path"),
        ("{url: 's3://old', endpoint: 'http://h/old'}", "without a path"),
        ("{url: 's3://old', region: 'a/b'}", "eu-west-1"),
        ("{directory: /a, interval: 500ms}", "1s to 24h"), ("{directory: /a, cache: 1MiB}", "4MiB"),
    ])
    func `an invalid archive is reported without its secret`(archive: String, words: String) {
        let error = #expect(throws: ConfigurationError.self) {
            try parse(nodes + "archive: " + archive)
        }
        let text = error.map { "\($0)" } ?? ""
        #expect(text.contains(words) && !text.contains("s3cret"), "\(text)")
    }

    @Test func `a file of nats-server names a YAML file with the archive`() throws {
        let file = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
        defer { try? FileManager.default.removeItem(at: file) }
        let options = try NATSServerOptions(text: "archive_file: \"\(file.path)\"", path: "a.conf")
        try Data("remotes: []".utf8).write(to: file)
        #expect(throws: OptionError.self) { try options.configuration() }
        try Data("archive: { url: 's3://old' }".utf8).write(to: file)
        let first = try options.configuration()
        #expect(first.archive?.location.description == "s3://old")
        #expect(try options.configuration().startupSettings == first.startupSettings)
        try Data("archive: { url: 's3://old', cache: 1GiB }".utf8).write(to: file)
        #expect(try options.configuration().startupSettings != first.startupSettings)
    }
}
