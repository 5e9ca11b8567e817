/// The fields of `INFO` that concern TLS and authentication.
package struct ServerDemands: Sendable, Equatable {
    /// Whether the server has users.
    package let requiresLogin: Bool
    /// The text for an NKey to sign.
    package let nonce: String?
    private let requiresTLS: Bool
    private let offersTLS: Bool
    private let requiresCertificate: Bool

    init(_ info: JSON) {
        requiresLogin = info["auth_required"] == true
        nonce = info["nonce"].text
        requiresTLS = info["tls_required"] == true
        offersTLS = requiresTLS || info["tls_available"] == true
        requiresCertificate = info["tls_verify"] == true
    }

    /// Reads the JSON text of `INFO`.
    package init(info: String) { self.init(JSON(object: info.utf8) ?? .null) }

    /// Whether a client that has read `INFO` in plain text must now start TLS.
    ///
    /// `tls` is `nil` if the client has not asked for TLS.
    package func needsUpgrade(for tls: TLSOptions?) throws(WiberError) -> Bool {
        guard requiresTLS || tls != nil else { return false }
        guard offersTLS else { throw HandshakeProblem.serverWithoutTLS.error }
        guard !requiresCertificate || tls?.certificateFile != nil else {
            throw HandshakeProblem.certificateRefused.error
        }
        return true
    }
}
