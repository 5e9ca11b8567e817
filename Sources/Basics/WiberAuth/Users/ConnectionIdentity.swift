/// The facts that the host has verified about the other end of a connection.
public enum ConnectionIdentity: Equatable, Sendable {
    /// A client that has finished a TLS handshake with a `version` such as `1.3`.
    ///
    /// `names` is empty unless the client presented a certificate that the node trusts.
    case client(version: String, names: [CertificateName])
    /// A client that has finished the WebSocket handshake, with the credentials in its cookies.
    ///
    /// `port` is the protocol that the path of the request selects.
    case webSocket(cookies: Login, port: ClientPort = .webSocket)
    /// A node, with the node ID in its certificate.
    case node(String)
    /// A part of this process that acts for a user; `nil` if authentication is off.
    case inProcess(User?)
}
