import Testing

@testable import WiberNIO

@Suite("The page cache allowance of bulk writes")
struct CacheAllowanceTests {
    /// The mebibytes that stay cached if one is written at each of these times, in milliseconds.
    private func cached(_ times: some Sequence<UInt64>) -> Int {
        var allowance = CacheAllowance()
        return times.count { allowance.take(1 << 20, at: 5_000_000_000 + $0 * 1_000_000) }
    }

    @Test func `a moderate rate stays cached`() {
        #expect(cached(stride(from: 0, to: 100_000, by: 40)) == 2_500)
    }

    @Test func `a high rate keeps the burst and the allowed rate`() {
        #expect((446...448).contains(cached(0..<10_000)))
    }
}
