import WiberBase

/// SipHash-2-4 with a fixed key, so that all nodes and clusters get the same value.
///
/// A client can search for two texts of its own that collide. Matching a given text of another
/// client takes about 2^64 attempts.
package enum StableHash {
    package static func of(_ bytes: some Collection<UInt8>) -> UInt64 {
        var state = SipHash(key: (0x0706_0504_0302_0100, 0x0f0e_0d0c_0b0a_0908))
        var word: UInt64 = 0
        var count: UInt64 = 0
        for byte in bytes {
            word |= UInt64(byte) &<< (8 &* count)
            count += 1
            guard count & 7 == 0 else { continue }
            state.absorb(word)
            word = 0
        }
        return state.finish(rest: word, count: count)
    }
}
