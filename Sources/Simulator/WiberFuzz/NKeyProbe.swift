import WiberBase
import WiberNATSProtocol

/// Checks properties of the NKey codec for any bytes, taken once as text and once as a key.
///
/// 1. Text that decodes is the only spelling of a 32-byte key.
///
/// 2. An encoded key decodes to itself, but not as the other kind, and not after an edit.
package enum NKeyProbe {
    /// Traps if a property fails.
    package static func check(_ bytes: UnsafeRawBufferPointer) {
        let text = String(decoding: bytes, as: UTF8.self)
        let padded = Array(bytes.prefix(34)) + [UInt8](repeating: 0, count: 34)
        let key = Array(padded.prefix(32))
        for (kind, other) in [(NKeyText.publicKey, NKeyText.seed), (.seed, .publicKey)] {
            if let decoded = kind.decode(text) {
                invariant(decoded.count == 32, "a key has 32 bytes")
                invariant(kind.encode(decoded) == text, "a key has one spelling")
            }
            let encoded = kind.encode(key)
            invariant(kind.decode(encoded) == key, "a key survives a round trip")
            invariant(other.decode(encoded) == nil, "the kinds are distinct")
            var edited = Array(encoded.utf8)
            let position = Int(padded[32]) % edited.count
            edited[position] ^= max(1, padded[33])
            for wrong in [edited[...], edited[..<position]] {
                let decoded = kind.decode(String(decoding: wrong, as: UTF8.self))
                invariant(decoded == nil, "a changed or truncated key is refused")
            }
        }
    }
}
