import Foundation
import Testing
import WiberBase
import WiberShardContext

@testable import WiberConfig

@Suite("The flags and keys of nats-server")
struct ServerOptionsTests {
    private func options(flags: String) throws(OptionError) -> NATSServerOptions {
        try ServerArguments(flags.split(separator: " ").map(String.init)).options()
    }

    private func options(file: String) throws(OptionError) -> NATSServerOptions {
        try NATSServerOptions(text: file, path: "n.conf")
    }

    @Test func `the defaults are those of nats-server`() throws {
        let options = try options(flags: "-p 0 -m 0")
        #expect(options.host == "0.0.0.0" && options.port == 4_222 && options.httpPort == nil)
        #expect(try !options.configuration().jetStream.isEnabled)
        #expect(try !options.configuration().autoCreateTopics)
    }

    @Test(arguments: [
        "-p -1 -a ::1 -m 8 -js -sd d=e -n x -l f -D",
        "--debug --log=f --server_name x --store_dir=d=e --jetstream --http_port=8 --addr=::1 --port -1",
        "-DV -p=5 -net [::1] --m 8 -jetstream=true -sd=d=e -name x -log f -port=-1",
    ])
    func `flags have several spellings, in any order`(flags: String) throws {
        var expected = NATSServerOptions()
        (expected.port, expected.host, expected.httpPort) = (-1, "::1", 8)
        (expected.hasJetStream, expected.storeDirectory) = (true, "d=e")
        (expected.serverName, expected.logFile, expected.isDebug) = ("x", "f", true)
        #expect(try options(flags: flags) == expected)
    }

    @Test(arguments: [
        ("--cluster nats://h:1", "flag --cluster. Under the name nats-server, it runs a single"),
        ("-routes=nats://h:1", "flag -routes. Under"),
        ("--profile 1", "flag --profile. See"),
        ("-p", "-p needs a value"), ("-p 65536", "Invalid value for -p"),
        ("-js true", "Unexpected argument 'true'"), ("-t", "needs -c"),
        ("-c /nonexistent", "Cannot read the configuration file /nonexistent"),
    ])
    func `a flag is refused by its name`(flags: String, words: String) {
        let error = #expect(throws: OptionError.self) { try options(flags: flags) }
        #expect(error?.description.contains(words) == true)
    }

    @Test func `the keys of a file are read`() throws {
        let options = try options(
            file: """
                listen: localhost:-1
                HTTP: "[::1]:8"
                max_payload: 2KB, max_pending: 5m, max_connections: 7
                ping_interval: "100ms", ping_max: 3
                lame_duck_duration: 30, lame_duck_grace_period: "2s"
                jetstream { domain:LEAF, store_dir: d, max_file_store: 1Gb }
                """
        )
        #expect(options.host == "localhost" && options.port == NATSServerOptions.anyPort)
        #expect(options.httpHost == "::1" && options.httpPort == 8 && options.storeDirectory == "d")
        let cluster = try options.configuration()
        #expect(cluster.limits.payloadBytes == 2_048 && cluster.limits.pendingBytes == 5_000_000)
        #expect(cluster.limits.connections == 7 && cluster.diskQuota == 1 << 30)
        #expect(cluster.limits.pingInterval == .milliseconds(100) && cluster.limits.pingsMax == 3)
        #expect(cluster.lameDuck.duration == .seconds(30) && cluster.lameDuck.grace == .seconds(2))
        #expect(cluster.jetStream.isEnabled && cluster.jetStream.domain == "LEAF")
    }

    @Test(arguments: [
        ("jetstream: enabled", true), ("jetstream {}", true), ("jetstream: false", false),
        ("jetstream { enabled: false }", false), ("store_dir: d", false),
    ])
    func `JetStream is enabled by a word or a block`(file: String, isEnabled: Bool) throws {
        #expect(try options(file: file).hasJetStream == isEnabled)
    }

    @Test(arguments: [
        ("port: 1\ncluster {}", "n.conf:2: Wiber does not support the key `cluster`. Under"),
        ("accounts {}", "`accounts`. Accounts"),
        ("include ./other.conf", "the key `include`"),
        (
            "jetstream {\n cipher: aes }",
            "n.conf:2: Wiber does not support the key `jetstream.cipher`"
        ),
        ("jetstream { domain: a.b }", "Invalid `jetstream.domain`: use 1 to 255"),
        ("max_payload: 65MB", "Invalid `max_payload`: expected a whole number from 1 to 67108864"),
        ("max_pending: 9999999999PB", "Invalid `max_pending`"),
        ("ping_interval: -1", "Invalid `ping_interval`"), ("port: [1]", "Invalid `port`"),
    ])
    func `a key is refused by its name`(file: String, words: String) {
        let error = #expect(throws: OptionError.self) { try options(file: file) }
        #expect(error?.description.contains(words) == true)
    }

    @Test func `a flag overrides the file, wherever it stands`() throws {
        let file = FileManager.default.temporaryDirectory.appending(path: "\(UUID()).conf")
        try Data("port: 1, server_name: a, jetstream: true".utf8).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        let options = try ServerArguments(["-p", "2", "-c", file.path, "-js=false"]).options()
        #expect(options.port == 2 && options.serverName == "a" && !options.hasJetStream)
    }
}
