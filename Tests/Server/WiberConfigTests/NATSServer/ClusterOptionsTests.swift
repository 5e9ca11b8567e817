import Testing
import WiberAuth
import WiberBase
import WiberConfig
import WiberShardContext

@Suite("The cluster block of nats-server")
struct ClusterOptionsTests {
    private let listen = HostPort(host: "0.0.0.0", port: 6_222)

    @Test func `routes, credentials and TLS are read`() throws {
        let options = try NATSServerOptions(
            text: """
                cluster {
                  name: shop, port: 6222, advertise: "nats-0.nats", no_advertise: true
                  authorization { user: route, password: own, timeout: 2 }
                  tls { cert_file: a.pem, key_file: a.key, ca_file: ca.pem }
                  pool_size: 3
                  routes = [
                    nats-route://u:p%40ss@nats-0.nats:6222
                    "tls://[::1]:7222"
                  ]
                }
                """,
            path: "n.conf"
        )
        let settings = options.cluster.settings(listen: listen)
        #expect(settings.routes.map { "\($0.address)" } == ["nats-0.nats:6222", "[::1]:7222"])
        #expect(settings.advertised == settings.routes[0].address)
        let passwords = settings.routes.map { settings.credentials(for: $0.address)?.password }
        #expect(passwords == [Secret("p@ss"), Secret("own")])
        let configuration = try options.configuration()
        #expect(configuration.cluster == "shop" && !configuration.advertisesNodes)
        #expect(configuration.tls.peers?.authorityFile == "ca.pem")
        #expect(configuration.tls.peerNames == .hosts(["nats-0.nats", "::1"]))
        #expect(configuration.warnings.count { $0.contains("has no effect") } == 2)
    }

    @Test func `the flags set the port, its credentials and the routes`() throws {
        let flags =
            "--cluster nats://u:p@127.0.0.1:-1 -routes nats://a:1,nats://b:2 -cluster_name c"
        let options = try ServerArguments(flags.split(separator: " ").map(String.init)).options()
        #expect(options.cluster.host == "127.0.0.1" && options.cluster.port == -1)
        let settings = options.cluster.settings(listen: listen)
        #expect(settings.required == .init(user: "u", password: Secret("p")))
        #expect(settings.routes.count == 2 && settings.clusterName == "c")
    }

    @Test func `a name alone opens no port, and an open port causes a warning`() throws {
        let named = try NATSServerOptions(text: "cluster { name: c }", path: "n.conf")
        #expect(try named.cluster.port == nil && named.configuration().warnings.isEmpty)
        let open = try NATSServerOptions(text: "cluster { port: 6222 }", path: "n.conf")
        #expect(try open.configuration().warnings.first?.hasPrefix("Anyone who reaches") == true)
    }

    @Test(arguments: [
        ("cluster { permissions { import: a } }", "`cluster.permissions`"),
        ("cluster { authorization { token: hidden } }", "`cluster.authorization.token`"),
        ("cluster { tls { verify_and_map: true } }", "`cluster.tls.verify_and_map`"),
        ("cluster { tls { cert_file: a, key_file: b } }", "`ca_file`"),
        ("cluster { routes: ['nats://u:hidden@a b:1'] }", "expected URLs"),
        ("cluster { port: 1, authorization { password: hidden } }", "no user"),
        ("jetstream: true, cluster { port: 1, name: c }", "needs `server_name`"),
    ])
    func `a block that cannot be honored is refused`(text: String, words: String) {
        let error = #expect(throws: OptionError.self) {
            try NATSServerOptions(text: text, path: "n.conf").configuration()
        }
        #expect(error?.description.contains(words) == true, "\(error?.description ?? "")")
        #expect(error?.description.contains("hidden") == false)
    }
}
