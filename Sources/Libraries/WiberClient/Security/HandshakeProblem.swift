import NIOSSL

/// A reason for a failed connect that the client's settings can remedy.
package enum HandshakeProblem: Error {
    case silentServer
    case serverWithoutTLS
    case plainAnswer
    case untrustedServer
    case wrongHost
    case certificateRefused
    case incompatibleTLS
    case missingCredentials
    case wrongCredentials

    /// Classifies an error of NIOSSL; `nil` for other errors, and for a connection that just ended.
    package init?(tlsError error: any Error) {
        if error as? NIOSSLExtraError == .failedToValidateHostname {
            self = .wrongHost
            return
        }
        guard error is NIOSSLError || error is BoringSSLError else { return nil }
        // BoringSSL's reasons are only available as text.
        let text = "\(error)"
        let reasons: [(name: String, problem: HandshakeProblem)] = [
            ("CERTIFICATE_VERIFY_FAILED", .untrustedServer), ("WRONG_VERSION_NUMBER", .plainAnswer),
            ("CERTIFICATE", .certificateRefused), ("UNKNOWN_CA", .certificateRefused),
            ("ALERT_DECRYPT_ERROR", .certificateRefused), ("HANDSHAKE_FAILURE", .incompatibleTLS),
            ("PROTOCOL", .incompatibleTLS),
        ]
        guard let found = reasons.first(where: { text.firstRange(of: $0.name) != nil }) else {
            return nil
        }
        self = found.problem
    }

    /// The failure, in one sentence.
    package var fact: String {
        switch self {
        case .silentServer: "The server sent no greeting."
        case .serverWithoutTLS: "TLS was requested, but the server does not offer it."
        case .plainAnswer: "The server answered the TLS handshake in plain text."
        case .untrustedServer: "The server's certificate has an unknown authority, or has expired."
        case .wrongHost: "The server's certificate is not valid for this host."
        case .certificateRefused: "The server requires a client certificate that it trusts."
        case .incompatibleTLS: "The server refused the TLS handshake."
        case .missingCredentials: "The server requires authentication."
        case .wrongCredentials: "The server rejected the credentials."
        }
    }

    /// The remedy, in the terms of this library.
    package var advice: String {
        switch self {
        case .silentServer:
            "Check that this is the client port. If it has handshake_first, set tls.handshakeFirst."
        case .serverWithoutTLS: "Check the address, or configure TLS on the server."
        case .plainAnswer: "Set tls.handshakeFirst only if the server has handshake_first."
        case .untrustedServer: "Set tls.caFile to the authority's certificate."
        case .wrongHost: "Connect to a name or address that the certificate lists."
        case .certificateRefused: "Set tls.certificateFile and tls.keyFile."
        case .incompatibleTLS: "Check its log. It may require a client certificate."
        case .missingCredentials: "Set the credentials in the client's options."
        case .wrongCredentials: "Check that they are current, and that the user still exists."
        }
    }

    /// The problem as the error of one attempt to connect.
    package var error: WiberError {
        let code: WiberError.Code =
            switch self {
            case .silentServer: .timeout
            case .missingCredentials, .wrongCredentials: .authenticationFailed
            case .serverWithoutTLS, .plainAnswer, .untrustedServer, .wrongHost, .certificateRefused,
                .incompatibleTLS:
                .tlsFailed
            }
        return WiberError(code, fact, cause: self)
    }
}

extension WiberError {
    /// The handshake problem at the end of the chain of causes.
    package var problem: HandshakeProblem? {
        cause as? HandshakeProblem ?? (cause as? WiberError)?.problem
    }
}
