package import WiberAuth

/// The facts about a client's authentication.
package struct ClientIdentity {
    /// How a connection came by its user.
    package enum Origin: Equatable {
        /// The client presented no credentials.
        case anonymous
        /// The client presented these credentials.
        case login(Login)
        /// The client has signed a request with the user's access key, and must sign each one.
        case signature
        /// The HTTP API acts for the user, possibly with wider permissions.
        case inProcess
    }

    /// `nil` before authentication, or if none is required.
    package var user: User?
    package var origin = Origin.anonymous
    /// `nil` if the connection is not encrypted.
    package var tlsVersion: String?
    /// The names in the certificate of a client that may log in again.
    var certificateNames: [CertificateName] = []
    /// The client ID that an MQTT client has sent with its credentials, for its permissions.
    var clientID: [UInt8]?

    /// Whether a later CONNECT may carry `login`, given that a connection never changes its user.
    func accepts(repeated login: Login) -> Bool {
        user == nil || login.isAnonymous || origin == .inProcess || origin == .login(login)
    }
}
