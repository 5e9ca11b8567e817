import WiberBase

/// Chooses among three levels of priority, of which 0 is the highest.
///
/// A level leaves every tenth turn to the levels below it, so that none starves. A set of levels is
/// given as one bit for each.
struct PriorityShare {
    private static let streakMax: UInt8 = 9

    /// The turns that each of the two higher levels has had in a row while a lower one waited.
    private var streaks = SIMD2<UInt8>.zero

    /// - Precondition: `waiting` is not empty.
    func choice(among waiting: UInt8) -> Int {
        if Mutant.lowPriorityStarves.isOn { return waiting.trailingZeroBitCount }
        for level in 0..<2 where waiting >> level & 1 != 0 {
            if waiting >> (level + 1) == 0 || streaks[level] < Self.streakMax { return level }
        }
        return 2
    }

    mutating func didChoose(_ level: Int, among waiting: UInt8) {
        for higher in 0..<level { streaks[higher] = 0 }
        guard level < 2 else { return }
        streaks[level] = waiting >> (level + 1) == 0 ? 0 : min(Self.streakMax, streaks[level] + 1)
    }
}
