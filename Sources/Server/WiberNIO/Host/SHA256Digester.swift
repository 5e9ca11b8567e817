import Crypto
public import WiberBase

/// The digest function for production shards: the first 128 bits of SHA-256.
public let sha256Digester: Digester = { bytes in
    var hash = SHA256()
    hash.update(bufferPointer: bytes)
    return hash.finalize().withUnsafeBytes { digest in
        Digest128(
            high: UInt64(bigEndian: digest.loadUnaligned(fromByteOffset: 0, as: UInt64.self)),
            low: UInt64(bigEndian: digest.loadUnaligned(fromByteOffset: 8, as: UInt64.self))
        )
    }
}

extension Hashes {
    /// The functions for production shards.
    public static let standard = Hashes(
        digest: sha256Digester,
        md5: { bytes in
            var hash = Insecure.MD5()
            hash.update(bufferPointer: bytes)
            return hash.finalize().withUnsafeBytes { Array($0) }
        },
        sha256: { bytes in
            var hash = SHA256()
            hash.update(bufferPointer: bytes)
            return hash.finalize().withUnsafeBytes { Array($0) }
        },
        hmac: { key, message in
            HMAC<SHA256>.authenticationCode(for: message, using: SymmetricKey(data: key))
                .withUnsafeBytes { Array($0) }
        }
    )
}
