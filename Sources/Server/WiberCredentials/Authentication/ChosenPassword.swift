package import WiberAuth
import WiberBase

/// A valid password for a stored user, whose form selects a fast or a slow hash
/// (docs/design/security.md#passwords).
package struct ChosenPassword: Sendable {
    /// The requirements for a password, as a sentence.
    package static let requirements =
        "Invalid password: use \(lengthMin) to \(PasswordHash.lengthMax) bytes, without NUL."

    private static let lengthMin = 8
    private static let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
    private static let capitals = UInt8(ascii: "A")...UInt8(ascii: "Z")
    private static let smallLetters = UInt8(ascii: "a")...UInt8(ascii: "z")

    private let secret: Secret
    /// Whether the password has the length and the alphabet of about 128 random bits, or more.
    package let looksRandom: Bool

    /// Returns `nil` for a hash, and for a text that does not meet the ``requirements``.
    package init?(_ secret: Secret) {
        let bytes: [UInt8] = secret.revealed.utf8
        guard bytes.count >= Self.lengthMin, bytes.count <= PasswordHash.lengthMax,
            !bytes.contains(0), HashFormat(secret) == nil
        else { return nil }
        self.secret = secret
        looksRandom = (Self.mixesDigits(bytes) || Self.mixesCases(bytes)) && Self.isVaried(bytes)
    }

    /// Returns a salted hash, which takes about 0.1 s unless the password ``looksRandom``.
    ///
    /// - Returns: `nil` if the bcrypt library fails.
    package func makeHash() -> Secret? {
        if looksRandom { return PasswordHash.makeFast(secret) }
        return PasswordHash.make(secret).map { Secret($0) }
    }

    /// Matches hexadecimal, UUIDs, base32 and base36, but not words with a number at their end.
    private static func mixesDigits(_ bytes: [UInt8]) -> Bool {
        let isHexadecimal = bytes.allSatisfy { "0123456789abcdefABCDEF-".utf8.contains($0) }
        let text: [UInt8] = isHexadecimal ? bytes.filter { $0 != UInt8(ascii: "-") } : bytes
        let groups = text.split { capitals.contains($0) || smallLetters.contains($0) }
        return text.count >= 32 && groups.count >= 3
            && groups.joined().allSatisfy { digits.contains($0) }
    }

    /// Matches base64 and the output of password managers, but not long capitalized words.
    private static func mixesCases(_ bytes: [UInt8]) -> Bool {
        guard bytes.count >= 22, bytes.allSatisfy({ $0 > 0x20 && $0 < 0x7f }) else { return false }
        let upper: Int = bytes.count { capitals.contains($0) }
        let lower: Int = bytes.count { smallLetters.contains($0) }
        return min(upper, lower) >= 3 && 5 * min(upper, lower) >= upper + lower
    }

    /// Excludes a short password that was padded or repeated.
    private static func isVaried(_ bytes: [UInt8]) -> Bool {
        let runs: [ArraySlice<UInt8>] = bytes.indices.dropLast(5).map { bytes[$0...].prefix(6) }
        return Set(bytes).count >= 8 && Set(runs).count == runs.count
    }
}
