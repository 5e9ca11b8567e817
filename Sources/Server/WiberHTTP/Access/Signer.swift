import Crypto
import Foundation

/// Derives unforgeable texts from a key that never leaves this process.
struct Signer: Sendable {
    private let key = SymmetricKey(size: .bits256)
    /// A random origin, so that ``seconds(at:)`` does not reveal the node's uptime.
    private let origin = ContinuousClock.now - .seconds(Int.random(in: 0..<1 << 30))

    func seconds(at now: ContinuousClock.Instant) -> Int { Int((now - origin).components.seconds) }

    /// The HMAC-SHA256 of `text`, in hexadecimal.
    func tag(_ text: String) -> String {
        Self.hex(HMAC<SHA256>.authenticationCode(for: Array(text.utf8), using: key))
    }

    /// The SHA-256 of a secret, which can be compared or looked up without a timing leak.
    static func digest(_ secret: String) -> String { hex(SHA256.hash(data: Array(secret.utf8))) }

    /// 256 random bits, in hexadecimal.
    static func random() -> String { SymmetricKey(size: .bits256).withUnsafeBytes { hex($0) } }

    private static func hex(_ bytes: some Sequence<UInt8>) -> String {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }
}
