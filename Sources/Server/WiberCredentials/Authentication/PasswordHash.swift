import CWiber
import Crypto
import CryptoExtras
import Foundation
package import WiberAuth
import WiberBase

/// Makes bcrypt hashes, and checks those of every `HashFormat`.
///
/// bcrypt takes about 0.1 s at the default cost.
package enum PasswordHash {
    /// The default cost, as in the `nats` command; each step doubles the time.
    package static let defaultCost = 11
    /// The bytes of a password that bcrypt reads.
    package static let lengthMax = 72
    /// The length of a generated password.
    package static let generatedLength = 32

    /// Hashes a password with a random salt.
    ///
    /// - Returns: `nil` if the password is too long or contains NUL, or the cost is not in 4...31.
    package static func make(_ password: Secret, cost: Int = defaultCost) -> String? {
        var setting = [UInt8](repeating: 0, count: 64)
        guard 4...31 ~= cost, password.revealed.utf8.count <= lengthMax,
            wiber_bcrypt_salt(Int32(cost), &setting) == 0
        else { return nil }
        return hash(password, setting: text(setting))
    }

    /// Returns a random password of 190 bits, and its hash.
    ///
    /// Such a password cannot be guessed, so one round of SHA-512 protects it. A fleet that
    /// reconnects then does not wait for a slow hash of each device's password.
    package static func generate() -> (password: Secret, hash: Secret) {
        let letters = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789".utf8)
        let password: [UInt8] = (0..<generatedLength).map { _ in
            letters[Int.random(in: letters.indices)]
        }
        let secret = Secret(ByteString(bytes: password))
        return (secret, makeFast(secret))
    }

    /// Returns salted SHA-512, which other modules get only through ``ChosenPassword``.
    static func makeFast(_ password: Secret) -> Secret {
        let salt: [UInt8] = (0..<12).map { _ in UInt8.random(in: .min ... .max) }
        let input: [UInt8] = password.revealed.utf8 + salt
        let digest = Data(SHA512.hash(data: input)).base64EncodedString()
        return Secret("$6$\(Data(salt).base64EncodedString())$\(digest)")
    }

    /// Compares a password with a hash or a plain text, in a time that does not reveal either.
    static func matches(_ password: Secret, _ expected: Secret) -> Bool {
        let given = password.revealed.utf8
        guard expected.isHash else { return isSame(given, expected.revealed.utf8) }
        // bcrypt ends a password at NUL, and HMAC ignores NUL at its end.
        guard let format = HashFormat(expected), !given.contains(0) else { return false }
        switch format {
        case .bcrypt:
            guard let made = hash(password, setting: expected.revealed.text) else { return false }
            return isSame(Array(made.utf8), expected.revealed.utf8)
        case .sha512(let saltText, let digestText):
            guard let salt = decoded(saltText), let digest = decoded(digestText) else {
                return false
            }
            let input: [UInt8] = given + salt
            return isSame(Array(SHA512.hash(data: input)), digest)
        case .pbkdf2(let iterations, let saltText, let digestText):
            guard let salt = decoded(saltText), let digest = decoded(digestText),
                let made = pbkdf2(given, salt: salt, iterations: iterations)
            else { return false }
            return isSame(made, digest)
        }
    }

    private static func isSame(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        // Digests compare in constant time.
        SHA256.hash(data: left) == SHA256.hash(data: right)
    }

    private static func decoded(_ base64: String) -> [UInt8]? {
        guard let data = Data(base64Encoded: base64) else { return nil }
        return [UInt8](data)
    }

    /// Returns `nil` if the library fails, which only a lack of memory can cause.
    private static func pbkdf2(_ password: [UInt8], salt: [UInt8], iterations: Int) -> [UInt8]? {
        // The library needs a buffer that is not empty. HMAC pads its key with zeros anyway.
        let padded: [UInt8] = password.isEmpty ? [0] : password
        let key = try? KDF.Insecure.PBKDF2.deriveKey(
            from: padded,
            salt: salt,
            using: .sha512,
            outputByteCount: 64,
            unsafeUncheckedRounds: iterations
        )
        return key?.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) in [UInt8](bytes) }
    }

    private static func hash(_ password: Secret, setting: String) -> String? {
        var hash = [UInt8](repeating: 0, count: 64)
        let bytes = password.revealed.utf8.map { CChar(truncatingIfNeeded: $0) }
        guard !bytes.contains(0), wiber_bcrypt(bytes + [0], setting, &hash) == 0 else { return nil }
        return text(hash)
    }

    private static func text(_ bytes: [UInt8]) -> String {
        String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
    }
}
