import ArgumentParser
import Foundation
import Synchronization
import WiberAdminClient
import WiberBase
import WiberNodeClient

/// The options that choose a server, and the way to connect to it.
struct ServerOptions: ParsableArguments {
    private final class Cache: Sendable {
        let servers = Mutex<Servers?>(nil)
    }

    private enum CodingKeys: CodingKey { case urls, security }

    @Option(
        name: [.customShort("s"), .customLong("server")],
        help: ArgumentHelp(
            "Server URLs, separated by commas. See `wiber --help` for the default, credentials and TLS.",
            valueName: "urls"
        )
    )
    private var urls: String?
    @OptionGroup(title: "Connection options", visibility: .hidden)
    private var security: SecurityOptions
    private let cache = Cache()

    /// Whether the command line has `--password` or `--nkey`, but no `--user`.
    var hasUnnamedLogin: Bool {
        let options = security.values.compactMapValues(\.self)
        return options[.user] == nil && (options[.password] != nil || options[.nkey] != nil)
    }

    /// The servers for a command that can act only in its user's account.
    func resolve() throws -> Servers {
        let servers = try resolveWithAccount()
        guard servers.account == nil else {
            throw ClientError.failed(
                .badArguments,
                "This command cannot use --account or WIBER_ACCOUNT, because it acts only in its"
                    + " user's account. Log in as a user of the other account instead."
            )
        }
        return servers
    }

    /// Looks the servers up once, so that a command never reconnects to a different cluster.
    func resolveWithAccount() throws -> Servers {
        if let servers = cache.servers.withLock({ $0 }) { return servers }
        var options = security.values.compactMapValues(\.self)
        options[.server] = urls
        let environment = ProcessInfo.processInfo.environment
        let servers = try ConnectionSettings(options, environment: environment).resolve()
        cache.servers.withLock { $0 = servers }
        return servers
    }

    /// Looks up the servers of a second cluster, whose URLs or context replace the login.
    func resolveOther(at urls: String?, authority: String?, context: String?) throws -> Servers {
        var options = security.values.compactMapValues(\.self)
        if context != nil { options = options.filter { $0.key == .account } }
        if urls?.contains("@") == true {
            for key: ConnectionSettings.Key in [.user, .password, .token, .nkey, .credentials] {
                options[key] = nil
            }
        }
        options[.server] = urls
        options[.context] = context ?? options[.context]
        options[.authority] = authority ?? options[.authority]
        options[.httpAuthority] = authority ?? options[.httpAuthority]
        let environment = ProcessInfo.processInfo.environment
        var other = try ConnectionSettings(options, environment: environment).resolve()
        if context == nil, urls?.contains("@") != true {
            let own: Servers = try resolveWithAccount()
            if !own.hasLocalAdmin { other.credentials = own.credentials ?? other.credentials }
        }
        return other
    }
}

/// The options for credentials and TLS, which only the root command's help lists.
struct SecurityOptions: ParsableArguments {
    static let help = """
        Options of every command that connects, and their environment variables:
          -s, --server <urls>  WIBER_SERVER     Use these nats:// or tls:// servers.
          --user <name>        WIBER_USER       Log in as this user.
          --password <text>    WIBER_PASSWORD   Log in with this password.
          --token <text>       WIBER_TOKEN      Log in with this token.
          --nkey <file>        WIBER_NKEY       Log in with this NKey seed.
          --creds <file>       WIBER_CREDS      Log in with this JWT and seed.
          --account <name>     WIBER_ACCOUNT    Manage the topics of this account.
          --tlsca <file>       WIBER_CA         Use TLS, and trust this authority.
          --tlscert <file>     WIBER_CERT       Present this client certificate.
          --tlskey <file>      WIBER_KEY        Use this key for the certificate.
          --tlsfirst           WIBER_TLS_FIRST  Start TLS before the server's INFO.
          --httpca <file>      WIBER_HTTP_CA    Trust this authority for HTTPS.
          --inbox-prefix <p>   WIBER_INBOX      Receive replies below this subject.
          --context <name>     WIBER_CONTEXT    Use a context of the `nats` command.

        The default server is NATS_URL, the selected `nats` context, the cluster of `wiber cluster \
        up` in this folder or above, or 127.0.0.1:4222, in that order. The cluster of another \
        folder is used only if it is the only one, and this folder has no wiber-data.
        """

    @Option private var user: String?
    @Option(parsing: .unconditional) private var password: String?
    @Option(parsing: .unconditional) private var token: String?
    @Option private var nkey: String?
    @Option private var creds: String?
    @Option private var account: String?
    @Option private var tlsca: String?
    @Option private var tlscert: String?
    @Option private var tlskey: String?
    @Flag private var tlsfirst = false
    @Option private var httpca: String?
    @Option private var inboxPrefix: String?
    @Option private var context: String?

    var values: [ConnectionSettings.Key: String?] {
        [
            .user: user, .password: password, .token: token, .nkey: nkey, .authority: tlsca,
            .certificate: tlscert, .key: tlskey, .handshakeFirst: tlsfirst ? "1" : nil,
            .httpAuthority: httpca, .inboxPrefix: inboxPrefix, .context: context,
            .credentials: creds, .account: account,
        ]
    }
}
