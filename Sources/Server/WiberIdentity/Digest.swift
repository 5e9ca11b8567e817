import Crypto
import Foundation

/// The SHA-256 of a text.
enum Digest {
    static func hexadecimal(of text: String) -> String {
        SHA256.hash(data: Array(text.utf8)).map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }
            .joined()
    }

    /// The form that PKCE uses: base64url without padding (RFC 7636 §4.2).
    static func base64URL(of text: String) -> String {
        let standard = Data(SHA256.hash(data: Array(text.utf8))).base64EncodedString()
        return String(
            standard.compactMap { $0 == "+" ? "-" : $0 == "/" ? "_" : $0 == "=" ? nil : $0 }
        )
    }
}
