import Crypto
import Foundation
import WiberBackup
import WiberBase
import WiberConfig

/// The keys of a key file.
///
/// The file has one 256-bit key per line, in base64 or hexadecimal, and `#` starts a comment. Each
/// use of a key derives its own value with HKDF-SHA256 (RFC 5869), so an ID reveals nothing.
struct ArchiveKeys: Sendable, CustomReflectable {
    /// The first key of the file, which encrypts new objects.
    private(set) var current = ArchiveKeyID.plain
    private var keys: [ArchiveKeyID: SymmetricKey] = [:]

    /// No keys.
    init() {}

    init(file: String) throws(ArchiveSetupError) {
        let text: String
        do {
            text = try FileCalls.text(file)
        } catch {
            throw ArchiveSetupError(
                "Cannot read the archive's key file \(error). Check the path and its permissions."
            )
        }
        let advice = "Create a key with `openssl rand -base64 32`."
        let lines = text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
        for (index, line) in lines.enumerated() {
            let word = line.prefix { $0 != "#" }.trimmingCharacters(in: .whitespaces)
            guard !word.isEmpty else { continue }
            guard let key = Self.key(word) else {
                throw ArchiveSetupError(
                    "\(file):\(index + 1): Invalid archive key: expected 32 bytes in base64 or"
                        + " hexadecimal. \(advice)"
                )
            }
            let fingerprint = Self.derive(key, "wiber archive key id").withUnsafeBytes {
                $0.prefix(8).reduce(UInt64(0)) { $0 << 8 | UInt64($1) }
            }
            let id = ArchiveKeyID(max(fingerprint, 1))
            if keys.isEmpty { current = id }
            keys[id] = key
        }
        guard !keys.isEmpty else {
            throw ArchiveSetupError("The archive's key file \(file) has no key. \(advice)")
        }
    }

    /// Hides the keys from descriptions.
    var customMirror: Mirror { Mirror(self, children: ["current": current]) }

    /// Returns the key of one object, or `nil` if its path says that it is not encrypted.
    func key(of path: String) throws(ArchiveError) -> SymmetricKey? {
        let id = ArchiveKeyID(path: path)
        guard id != .plain else { return nil }
        guard let key = keys[id] else { throw .unknownKey(id) }
        let name = try ArchivePath.parts(of: path).joined(separator: "/")
        return Self.derive(key, "wiber archive object 1 " + name)
    }

    private static func derive(_ key: SymmetricKey, _ use: String) -> SymmetricKey {
        HKDF<SHA256>.deriveKey(inputKeyMaterial: key, info: Data(use.utf8), outputByteCount: 32)
    }

    private static func key(_ word: String) -> SymmetricKey? {
        let digits = word.compactMap { $0.isASCII ? $0.hexDigitValue : nil }
        if word.count == 64, digits.count == 64 {
            return SymmetricKey(
                data: (0..<32).map { UInt8(digits[2 * $0] * 16 + digits[2 * $0 + 1]) }
            )
        }
        return Data(base64Encoded: word).flatMap { $0.count == 32 ? SymmetricKey(data: $0) : nil }
    }
}
