import WiberBase

/// The algorithm and the parameters of a password's hash.
///
///     $2a$COST$SALT_AND_DIGEST    bcrypt, also with the IDs 2b, 2x and 2y
///     $6$SALT$DIGEST              Mosquitto 1: SHA-512 of the password and then the salt
///     $7$ITERATIONS$SALT$DIGEST   Mosquitto 2: PBKDF2 with HMAC-SHA512
///
/// Mosquitto writes salts and digests in base64. crypt(3) uses its two IDs for other algorithms,
/// whose hashes have other lengths and so are malformed here.
public enum HashFormat: Equatable, Sendable {
    /// bcrypt, whose library reads the parameters from the text.
    case bcrypt
    /// Salted SHA-512, with the salt and the digest in base64.
    case sha512(salt: String, digest: String)
    /// PBKDF2, with the salt and the digest in base64.
    case pbkdf2(iterations: Int, salt: String, digest: String)

    private static let bcryptIDs: [ByteString] = ["2a", "2b", "2x", "2y"]
    /// The most iterations, which take several seconds.
    private static let iterationsMax = 10_000_000

    /// Parses a hash, and returns `nil` for plain text, an unknown ID or a malformed hash.
    public init?(_ secret: Secret) {
        guard let id = secret.hashID else { return nil }
        let all = secret.revealed.utf8.split(
            separator: UInt8(ascii: "$"),
            omittingEmptySubsequences: false
        )
        let fields = Array(all.dropFirst(2))
        if Self.bcryptIDs.contains(id) {
            guard fields.count == 2, Self.isBcrypt(cost: fields[0], rest: fields[1]) else {
                return nil
            }
            self = .bcrypt
            return
        }
        guard fields.count >= 2, let salt = Self.base64(fields[fields.count - 2]),
            let digest = Self.base64(fields[fields.count - 1]), digest.utf8.count == 88,
            digest.utf8.suffix(2).elementsEqual("==".utf8)
        else { return nil }
        if id.utf8.elementsEqual("6".utf8), fields.count == 2 {
            self = .sha512(salt: salt, digest: digest)
        } else if id.utf8.elementsEqual("7".utf8), fields.count == 3,
            let count = Self.number(fields[0]), count >= 1, count <= Self.iterationsMax
        {
            self = .pbkdf2(iterations: count, salt: salt, digest: digest)
        } else {
            return nil
        }
    }

    /// The reason to refuse a configured password or token, without a final period.
    ///
    /// It contains no part of the secret, and is `nil` for plain text and for a valid hash.
    public static func problem(with secret: Secret) -> String? {
        guard let id = secret.hashID, HashFormat(secret) == nil else { return nil }
        if bcryptIDs.contains(id) {
            return "Invalid bcrypt hash: copy all 60 characters that `wiber passwd` prints"
        }
        if id.utf8.elementsEqual("6".utf8) || id.utf8.elementsEqual("7".utf8) {
            return "Invalid Mosquitto hash: copy all that follows the colon in the password file."
                + " The hashes of /etc/shadow are not supported"
        }
        return "Unknown kind of hash: a password or token of the form $id$... must be a bcrypt"
            + " hash, or a hash of Mosquitto with the ID 6 or 7. Use `wiber passwd`"
    }

    private static func isBcrypt(cost: ArraySlice<UInt8>, rest: ArraySlice<UInt8>) -> Bool {
        guard cost.count == 2, let value = number(cost), value >= 4, value <= 31 else {
            return false
        }
        return rest.count == 53 && rest.allSatisfy { Secret.isAlphanumeric($0, or: "./") }
    }

    private static func number(_ digits: ArraySlice<UInt8>) -> Int? {
        guard digits.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }) else { return nil }
        return Int(String(decoding: digits, as: UTF8.self))
    }

    /// Returns the text if it is base64 with padding, and is not empty.
    private static func base64(_ text: ArraySlice<UInt8>) -> String? {
        let digits = text.prefix { Secret.isAlphanumeric($0, or: "+/") }
        let padding = text.dropFirst(digits.count)
        guard !text.isEmpty, text.count.isMultiple(of: 4), padding.count <= 2,
            padding.allSatisfy({ $0 == UInt8(ascii: "=") })
        else { return nil }
        return String(decoding: text, as: UTF8.self)
    }
}
