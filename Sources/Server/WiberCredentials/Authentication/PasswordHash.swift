import CWiber
import Crypto
package import WiberAuth
import WiberBase

/// Makes and checks bcrypt hashes, which takes about 0.1 s at the default cost.
package enum PasswordHash {
    /// The default cost, as in the `nats` command; each step doubles the time.
    package static let defaultCost = 11
    /// The bytes of a password that bcrypt reads.
    package static let lengthMax = 72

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

    /// Compares a password with a hash or a plain text, in a time that does not reveal either.
    static func matches(_ password: Secret, _ expected: Secret) -> Bool {
        let given =
            expected.isHash
            ? hash(password, setting: expected.revealed.text).map { ByteString($0) }
            : password.revealed
        guard let given else { return false }
        // Digests compare in constant time.
        return SHA256.hash(data: Array(given.utf8))
            == SHA256.hash(data: Array(expected.revealed.utf8))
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
