/// Chooses an even share of the acknowledgements as samples.
struct AckSampler {
    /// Grows by the percentage with each acknowledgement; a sample costs 100.
    private var credit: UInt64 = 0

    mutating func takes(percent: UInt64) -> Bool {
        credit += percent
        guard credit >= 100 else { return false }
        credit -= 100
        return true
    }
}
