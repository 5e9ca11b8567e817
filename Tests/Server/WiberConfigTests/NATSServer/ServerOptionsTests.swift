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

    @Test func `the storage limits and the log level need no restart`() throws {
        let old = try options(file: "jetstream { max_file_store: 1G }").configuration()
        let text = "debug: true\njetstream { max_file_store: 2G, max_memory_store: 1G }"
        let new = try options(file: text).configuration()
        #expect(new.startupSettings == old.startupSettings)
        #expect(new.diskQuota == 2_000_000_000 && new.isVerbose && !old.isVerbose)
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
        expected.serverName = "x"
        expected.process = try options(file: "log_file: f, debug: true").process
        #expect(try options(flags: flags) == expected)
    }

    @Test(arguments: [
        ("--colour 1", "flag --colour. See"), ("-sl halt", "Unknown signal 'halt'"),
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
        ("jetstream { domain: '' }", true),
    ])
    func `JetStream is enabled by a word or a block`(file: String, isEnabled: Bool) throws {
        #expect(try options(file: file).hasJetStream == isEnabled)
    }

    @Test(arguments: [
        (
            "port: 1\ngateway { port: 2 }",
            "n.conf:2: Wiber does not support the key `gateway`. Gate"
        ),
        ("jetstream {\n key: 0 }", "n.conf:2: Wiber does not support the key `jetstream.key`"),
        ("max_paylod: 1", #"n.conf:1: unknown field "max_paylod". Did you mean `max_payload`?"#),
        ("UNUSED: 1", "unknown field"), ("jetstream { limits { a: 1 } }", "in `jetstream.limits`"),
        ("jetstream { domain: a.b }", "Invalid `jetstream.domain`: use 1 to 255"),
        ("max_connections: 0", "Invalid `max_connections`: expected a whole number from 1"),
        ("max_pending: 9999999999PB", "Invalid `max_pending`"),
        ("ping_interval: -1", "Invalid `ping_interval`"), ("port: [1]", "Invalid `port`"),
    ])
    func `a key is refused by its name`(file: String, words: String) {
        let error = #expect(throws: OptionError.self) { try options(file: file) }
        #expect(error?.description.contains(words) == true)
    }

    @Test func `a file like that of the Helm chart starts, and notes keys without effect`() throws {
        let file = """
            {
              "http_port": 8222,
              "jetstream": { "max_file_store": 10Gi, "max_memory_store": 0, "unique_tag": "az:" },
              "pid_file": "/run/nats.pid",
              "server_name": $SERVER_NAME,
              "server_tags": ["SSD", "az:1"],
              "leafnodes": {},
              include limits.conf;
            }
            """
        let limits = #"SUBS: 7, max_subs: $SUBS, write_deadline: "1m1.5s", client_advertise: a.b"#
        let source = SettingsSource(environment: ["SERVER_NAME": "nats-0"]) { path in
            Array((path == "/etc/limits.conf" ? limits : file).utf8)
        }
        let options = try NATSServerOptions(file: "/etc/nats.conf", source: source)
        #expect(options.serverName == "nats-0" && options.process.pidFile == "/run/nats.pid")
        #expect(options.tags == ["az:1", "ssd"])
        #expect(options.advertisedAddress(port: 5) == HostPort(host: "a.b", port: 5))
        let cluster = try options.configuration()
        #expect(cluster.diskQuota == 10 << 30 && cluster.jetStream.defaultSpread == "az")
        #expect(cluster.limits.natsSubscriptionsPerConnection == 7)
        #expect(cluster.limits.slowReader == .milliseconds(61_500))
        let note = "`jetstream.max_memory_store` has no effect. Every stream is stored on disk."
        #expect(cluster.warnings == [note])
    }

    @Test func `a limit outside Wiber's range becomes the nearest one, with a warning`() throws {
        let file = "max_payload: 1GB, ping_max: 0, jetstream { max_file: 0 }"
        let cluster = try options(file: file).configuration()
        #expect(cluster.limits.payloadBytes == 64 << 20 && cluster.diskQuota == 512 << 20)
        #expect(cluster.limits.pingsMax == 2 && cluster.warnings.count == 2)
        #expect(try options(file: "jetstream { max_file: -1 }").diskQuota == nil)
    }

    @Test func `monitoring is public unless a key or a flag turns that off`() throws {
        let open = try options(flags: "-m 8 --auth t").configuration()
        #expect(open.http.hasPublicMonitoring)
        #expect(open.warnings.contains { $0.contains("public_monitoring: false") })
        let byKey = try options(file: "public_monitoring: false").configuration()
        let byFlag = try options(flags: "--public_monitoring=false").configuration()
        #expect(!byKey.http.hasPublicMonitoring && !byFlag.http.hasPublicMonitoring)
        let key = "public_monitoring"
        #expect(open.startupSettings[key] != byKey.startupSettings[key])
    }

    @Test func `a file can hold the feature level`() throws {
        #expect(try options(file: "feature_level_max: 1").configuration().levelMax == .base)
        #expect(throws: (any Error).self) { try options(file: "feature_level_max: 0") }
    }

    @Test func `a flag without effect is noted`() throws {
        #expect(try options(flags: "--profile 1 -s").configuration().warnings.count == 2)
    }

    @Test(
        arguments: [
            ("reload=7", [12, 31], [7]), ("ldm", [12], [12]), ("stop=1*", [13, 31, 12], [12, 13]),
            ("quit", [12, 31], nil), ("quit", [], nil), ("term=0", [], nil), ("term=-1", [], nil),
            ("stop=/dev/null", [12], nil),
        ] as [(String, [Int32], [Int32]?)]
    )
    func `a signal goes only to the servers that it names`(
        value: String,
        running: [Int32],
        expected: [Int32]?
    ) throws {
        let request = try SignalRequest(value)
        #expect((try? request.processes { running }) == expected)
    }

    @Test func `a flag overrides the file, wherever it stands`() throws {
        let file = FileManager.default.temporaryDirectory.appending(path: "\(UUID()).conf")
        try Data("port: 1, server_name: a, jetstream: true".utf8).write(to: file)
        defer { try? FileManager.default.removeItem(at: file) }
        let options = try ServerArguments(["-p", "2", "-c", file.path, "-js=false"]).options()
        #expect(options.port == 2 && options.serverName == "a" && !options.hasJetStream)
    }
}
