import WiberBase
import WiberSubject

extension QueueMatch {
    /// Draws one of the eligible members, each with the same probability.
    ///
    /// Allocates nothing. The expected cost is the number of members divided by the number of
    /// eligible ones.
    func draw(
        using random: inout RandomSource,
        where isEligible: (SubscriptionID) -> Bool
    ) -> SubscriptionID? {
        for _ in members.indices {
            if let id = members.randomElement(using: &random), isEligible(id) { return id }
        }
        // Reservoir sampling: taking the first eligible member would favor it.
        var drawn: SubscriptionID?
        var count = 0
        for id in members where isEligible(id) {
            count += 1
            if Int.random(in: 0..<count, using: &random) == 0 { drawn = id }
        }
        return drawn
    }
}
