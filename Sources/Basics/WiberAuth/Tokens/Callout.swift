public import WiberBase

/// The settings of a service that decides about logins (docs/design/security.md#auth-callouts).
public struct CalloutSettings: Equatable, Sendable {
    /// The subject of the requests, to which only the node may publish.
    public static let subject = Array("$SYS.REQ.USER.AUTH".utf8)

    /// The public account key that signs the users' JWTs, or in operator mode the account's key.
    public var issuer: String
    /// The account in which the service subscribes.
    public var account: AccountName
    /// The names or public keys of the users that log in without the service.
    public var exemptUsers: Set<ByteString> = []
    /// The value of `allowed_accounts`.
    ///
    /// In operator mode, these are the other accounts in which the service may place users, or `*`.
    /// Otherwise they are the accounts whose configured users need the service; empty for all.
    public var allowedAccounts: Set<ByteString> = []
    /// The public curve key to which requests are encrypted; `nil` for none.
    public var encryptionKey: String?
    /// The permissions of the users that have none, for the accounts of the configuration file.
    public var defaultPermissions: [AccountName: Permissions] = [:]

    /// Creates the settings.
    public init(issuer: String, account: AccountName) {
        self.issuer = issuer
        self.account = account
    }

    /// Whether a configured or stored user logs in without the service.
    public func exempts(_ user: User) -> Bool {
        guard user.storedSince == nil else { return exempts(account: user.account) }
        if exemptUsers.contains(user.name) { return true }
        if case .nkey(let key) = user.proof, exemptUsers.contains(ByteString(key)) { return true }
        return exempts(account: user.account)
    }

    func exempts(account: AccountName) -> Bool {
        !account.isGlobal && !allowedAccounts.isEmpty
            && !allowedAccounts.contains(ByteString(account))
    }
}

/// One client's request to an auth callout, which the host has signed.
public struct Callout: Equatable, Sendable {
    /// The account in which the service subscribes.
    public let account: AccountName
    /// The new public key that the reply must name, so that no other reply can be replayed.
    public let userKey: String
    /// The header block of the request; empty for none.
    public var headers: [UInt8] = []
    /// The request, which has the client's credentials, or the reply once it has arrived.
    public var payload: Secret

    /// Creates a request.
    public init(account: AccountName, userKey: String, payload: Secret) {
        self.account = account
        self.userKey = userKey
        self.payload = payload
    }
}

/// The facts about a client that an auth callout is told besides the credentials.
public struct ClientFacts: Equatable, Sendable {
    /// The number of the connection on this node.
    public var id: UInt64 = 0
    /// The name that the client gives itself.
    public var name = ""
    /// The language of the client library.
    public var language = ""
    /// The version of the client library.
    public var version = ""
    /// The version of the NATS protocol.
    public var protocolVersion: Int64 = 0
    /// The TLS version; `nil` if the connection is not encrypted.
    public var tlsVersion: String?
    /// The client's verified certificate, in PEM; `nil` for none.
    public var certificate: String?

    /// Creates empty facts.
    public init() {}
}
