/// The hash for numbers that the cluster assigns, which costs a tenth of SipHash.
///
/// `Dictionary` and `Set` hash a key through its `_rawHashValue(seed:)`, so a key type opts in by
/// implementing that method. This hash does not resist an attacker. Never use it for keys that a
/// client can choose, such as sequences.
public enum AssignedNumber {
    /// Mixes a number with the seed of a table.
    @inlinable public static func hash(_ number: UInt64, seed: Int) -> Int {
        Int(truncatingIfNeeded: mix(mix(number ^ UInt64(truncatingIfNeeded: seed))))
    }

    @inlinable static func mix(_ value: UInt64) -> UInt64 {
        let (high, low) = value.multipliedFullWidth(by: 0x9E37_79B9_7F4A_7C15)
        return high ^ low
    }
}
