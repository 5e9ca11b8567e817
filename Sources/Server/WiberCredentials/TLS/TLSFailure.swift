public import NIOSSL

/// Explains BoringSSL's errors to operators.
public enum TLSFailure {
    /// The reason for a connection that starts with something other than a TLS record.
    public static let plainText = "the other side does not use TLS"

    /// Parts of BoringSSL's reason codes, which NIOSSL exposes only as text.
    private static let reasons: KeyValuePairs = [
        "ALERT_UNKNOWN_CA":
            "the other side does not trust the authority of this node's certificate",
        "ALERT_CERTIFICATE_EXPIRED": "the other side says that this node's certificate has expired",
        "ALERT_BAD_CERTIFICATE": "the other side rejects this node's certificate",
        "ALERT_CERTIFICATE_UNKNOWN": "the other side rejects this node's certificate",
        "PEER_DID_NOT_RETURN_A_CERTIFICATE": "the other side has sent no certificate",
        "UNSUPPORTED_PROTOCOL": "the other side offers only TLS versions before 1.2",
        "NO_SHARED_CIPHER": "the other side offers no suite with ECDHE and AES-GCM or ChaCha20",
        "WRONG_VERSION_NUMBER": plainText,
        "HTTP_REQUEST": plainText,
        "zeroReturn": "the other side has cancelled the handshake",
        "readInInvalidTLSState": "the other side has sent data after the end of its TLS session",
    ]

    /// A reason for a log line, which quotes no text from the other side.
    ///
    /// `certificate` is the one that the other side has presented, whether valid or not.
    public static func reason(for error: any Error, certificate: NIOSSLCertificate?) -> String {
        let text = "\(error)"
        if text.contains("CERTIFICATE_VERIFY_FAILED") {
            let problem = certificate.flatMap { CertificateFacts($0) }?.validityProblem
            return "the other side's certificate "
                + (problem ?? "is from an unknown authority or not for this purpose; check ca_file")
        }
        if let known = reasons.first(where: { text.contains($0.key) }) { return known.value }
        guard let code = text.firstRange(of: "OPENSSL_internal:") else { return text }
        return "TLS error " + text[code.upperBound...].prefix { $0 != " " }
    }
}
