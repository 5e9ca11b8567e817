package import WiberBase

/// Random choices that use only integer arithmetic, so that they are the same on every machine.
extension RandomSource {
    /// Returns `true` with a probability of `count` in 1,000.
    package mutating func chance(perMille count: UInt64) -> Bool { next() % 1_000 < count }

    /// Returns a random number in `range`.
    package mutating func draw(_ range: ClosedRange<UInt64>) -> UInt64 {
        let span = range.upperBound - range.lowerBound
        return span == .max ? next() : range.lowerBound + next() % (span + 1)
    }

    /// Returns a random number in `-bound...bound`.
    package mutating func draw(within bound: UInt64) -> Int64 {
        Int64(draw(0...2 * bound)) - Int64(bound)
    }

    /// Returns a random index in `0..<count`, or 0 if `count` is 0.
    package mutating func index(below count: Int) -> Int { Int(next() % UInt64(max(1, count))) }

    /// Returns a random element, or `nil` if there is none.
    package mutating func pick<Element>(_ elements: [Element]) -> Element? {
        elements.isEmpty ? nil : elements[index(below: elements.count)]
    }
}
