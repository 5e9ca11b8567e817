import WiberBase
import WiberTopic

/// A stand-in for SHA-256: two FNV-1a hashes with different initial values.
let digester: Digester = { bytes in
    Digest128(high: fnv(bytes, 0xcbf2_9ce4_8422_2325), low: fnv(bytes, 0x1234_5678_9abc_def1))
}

private func fnv(_ bytes: UnsafeRawBufferPointer, _ start: UInt64) -> UInt64 {
    var hash = start
    for byte in bytes { hash = (hash ^ UInt64(byte)) &* 0x100_0000_01b3 }
    return hash
}
