public import WiberBase

/// The credentials that a client presents.
public struct Login: Equatable, Sendable {
    /// The user's name, which goes with ``password``.
    public var user: ByteString?
    /// The password.
    public var password: Secret?
    /// The token.
    public var token: Secret?
    /// The name that an MQTT client sent with ``token``, which may be a stored user's password.
    public var tokenUser: ByteString?
    /// The public NKey, which goes with ``signature``.
    public var nkey: String?
    /// The user's JWT, which goes with ``signature`` unless it is a bearer token.
    public var jwt: Secret?
    /// The Ed25519 signature of ``nonce``, in either base64 alphabet.
    public var signature: String?
    /// The text that the node issued to be signed, which never comes from the client.
    public var nonce: String?
    /// The names in the client's verified certificate.
    public var certificateNames: [CertificateName] = []
    /// The port on which the client has connected, which selects the users.
    public var port = ClientPort.standard
    /// The client's IP address, if a trusted proxy has stated it.
    public var forwardedIP: String?

    /// The facts for an auth callout; `nil` on the HTTP port, which never asks one.
    public var client: ClientFacts?
    /// The reply of an auth callout to an earlier check of this login.
    public var calloutReply: Callout?

    /// Creates a login without credentials.
    public init() {}

    /// Whether the client sent no credentials, apart from a certificate or a JWT.
    public var isAnonymous: Bool { user == nil && password == nil && token == nil && nkey == nil }

    /// The name of the user whose password the client may have sent.
    public var passwordUser: ByteString? { nkey != nil ? nil : token == nil ? user : tokenUser }

    /// Adds the credentials from a WebSocket's cookies, unless the client has sent others.
    public mutating func complete(with cookies: Login) {
        jwt = jwt ?? cookies.jwt
        guard token == nil, nkey == nil else { return }
        if isAnonymous { token = cookies.token }
        (user, password) = (user ?? cookies.user, password ?? cookies.password)
    }
}

/// The result of checking a ``Login``.
public enum Verdict: Equatable, Sendable {
    /// The credentials are those of this user.
    case accepted(User)
    /// The credentials are missing or wrong.
    case rejected
    /// The credentials were not checked, because too many checks wait or the node is not ready.
    case busy
}
