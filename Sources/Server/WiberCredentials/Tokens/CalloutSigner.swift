import Synchronization
import WiberAuth
import WiberBase
import WiberJSON
import WiberNATSProtocol

/// The facts about a node that its requests to auth callouts have.
public struct ServerFacts: Sendable {
    /// The server's name.
    public var name = ""
    /// The node's host name or IP address.
    public var host = ""
    /// The release.
    public var version = ""
    /// The cluster's name.
    public var cluster = ""
    /// The node's tags.
    public var tags: [String] = []

    /// Creates empty facts.
    public init() {}
}

/// Writes the requests to auth callouts, and reads their replies
/// (docs/design/security.md#auth-callouts).
final class CalloutSigner: Sendable {
    private struct Response: Decodable {
        let jwt: String?
        let error: String?
    }

    private let server: ServerFacts
    private let generated = Mutex<CalloutKeys?>(nil)

    init(_ server: ServerFacts) { self.server = server }

    /// Makes the request for a login; `token` is the JWT that has led to an account's callout.
    func request(
        for login: Login,
        token: UserToken?,
        from source: String,
        to service: CalloutSettings,
        validUntil expiry: Int64,
        at time: Int64
    ) throws(TokenProblem) -> Callout {
        let (keys, userKey) = (try keys(), NKeyPair().publicKey)
        var json = JSONWriter()
        json.object { json in
            json.texts([
                "jti": userKey, "iss": keys.serverKey, "sub": service.issuer,
                "aud": "nats-authorization-request",
            ])
            json.field("iat", signed: time)
            json.field("exp", signed: expiry)
            json.object("nats") { json in
                json.texts(["type": "authorization_request", "user_nkey": userKey])
                json.field("version", signed: 2)
                json.object("server_id") { json in
                    json.texts([
                        "name": server.name, "host": server.host, "id": keys.serverKey,
                        "version": server.version, "cluster": server.cluster,
                        "xkey": service.encryptionKey == nil ? nil : keys.curveKey,
                    ])
                    json.tags(server.tags)
                }
                Self.describe(login, token, source, into: &json)
            }
        }
        var payload = try keys.sign(json.bytes)
        if let key = service.encryptionKey { payload = try keys.seal(payload, to: key) }
        var callout = Callout(
            account: service.account,
            userKey: userKey,
            payload: Secret(ByteString(bytes: payload))
        )
        if service.encryptionKey != nil {
            callout.headers = Array(
                "NATS/1.0\r\n\(Header.serverKey): \(keys.curveKey)\r\n\r\n".utf8
            )
        }
        return callout
    }

    /// Returns the user's JWT in a reply that is meant for this node and this request.
    ///
    /// `issuer` is the callout's account in operator mode, which must have signed a plain reply.
    func user(
        in reply: Callout,
        from service: CalloutSettings,
        _ issuer: AccountIssuer?,
        at time: Int64
    ) throws(TokenProblem) -> SignedToken {
        let keys = try keys()
        var text = Array(reply.payload.revealed.utf8)
        guard !text.isEmpty else { throw TokenProblem("the auth callout gave an empty reply") }
        let key = text.starts(with: "eyJ".utf8) ? nil : service.encryptionKey
        if let key { text = try keys.open(text, from: key) }
        let jwt = try SignedToken(text, kind: "authorization_response", signedBy: .accountKey)
        guard jwt.claims.sub == reply.userKey, jwt.claims.aud == keys.serverKey,
            jwt.isValid(at: time)
        else {
            throw TokenProblem("the auth callout's reply is for another request, or has expired")
        }
        if let issuer, key == nil, jwt.claims.iss != service.issuer,
            case let signer = ByteString(jwt.claims.iss),
            !issuer.signingKeys.contains(signer), issuer.scopes[signer] == nil
        {
            throw TokenProblem("the auth callout's account has not signed the reply")
        }
        let response = try jwt.body(Response.self)
        if let error = response?.error, !error.isEmpty {
            let shown = String(
                decoding: error.utf8.prefix(200).map { max($0, 0x20) },
                as: UTF8.self
            )
            throw TokenProblem("the auth callout refused the client: \(shown)")
        }
        let user = try SignedToken((response?.jwt ?? "").utf8, kind: "user", signedBy: .accountKey)
        guard user.claims.sub == reply.userKey else {
            throw TokenProblem("the auth callout issued a JWT for another key")
        }
        return user
    }

    /// Generates the keys at their first use.
    private func keys() throws(TokenProblem) -> CalloutKeys {
        if let keys = generated.withLock({ $0 }) { return keys }
        let new = try CalloutKeys()
        return generated.withLock { keys in
            if keys == nil { keys = new }
            return keys ?? new
        }
    }

    private static func describe(
        _ login: Login,
        _ token: UserToken?,
        _ source: String,
        into json: inout JSONWriter
    ) {
        let client = login.client ?? ClientFacts()
        let redacted: String? = login.token == nil ? nil : "[REDACTED]"
        let user: String? = login.nkey ?? login.user?.text ?? token?.key
        let type: String? =
            switch login.port {
            case .standard: "nats"
            case .webSocket: "websocket"
            case .mqtt, .mqttWebSocket: "mqtt"
            case .application: "http"
            case .leaf, .leafWebSocket: nil
            }
        json.object("client_info") { json in
            json.field("id", client.id)
            json.texts([
                "host": source, "user": user ?? redacted, "name": client.name,
                "name_tag": token?.name,
                "kind": login.port.isLeaf ? "Leafnode" : "Client", "type": type,
                "mqtt_id": login.port.isMQTT ? client.name : nil,
                "nonce": login.signature == nil ? nil : login.nonce,
            ])
            json.tags(token?.tags ?? [])
        }
        json.object("connect_opts") { json in
            json.texts([
                "jwt": login.jwt?.revealed.text, "nkey": login.nkey, "sig": login.signature,
                "auth_token": login.token?.revealed.text, "user": login.user?.text,
                "pass": login.password?.revealed.text, "name": client.name,
                "lang": client.language, "version": client.version,
            ])
            json.field("protocol", signed: client.protocolVersion)
        }
        guard let version = client.tlsVersion else { return }
        json.object("client_tls") { json in
            json.field("version", version)
            guard let certificate = client.certificate else { return }
            json.array("verified_chains", [[certificate]]) { json, chain in
                json.array(chain) { $0.string($1) }
            }
        }
    }
}

extension JSONWriter {
    /// Writes the fields that are not empty.
    fileprivate mutating func texts(_ fields: KeyValuePairs<String, String?>) {
        for case (let name, let text?) in fields where !text.isEmpty { field(name, text) }
    }

    fileprivate mutating func tags(_ tags: [String]) {
        if !tags.isEmpty { array("tags", tags) { $0.string($1) } }
    }
}
