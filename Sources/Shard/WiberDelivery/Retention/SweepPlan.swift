import WiberBase

/// The sequences that a sweep still has to check.
///
/// A sweep that is under way is never restarted, so that frequent requests cannot starve its end.
struct SweepPlan {
    /// The rest of the pass that is under way.
    private(set) var current: Range<Sequence>?
    /// One range that covers all requests since that pass began.
    private var next: Range<Sequence>?

    mutating func add(_ range: Range<Sequence>) {
        guard current != nil else {
            current = range
            return
        }
        let other = next ?? range
        next = min(other.lowerBound, range.lowerBound)..<max(other.upperBound, range.upperBound)
    }

    /// Records that the present pass has checked all messages before `position`.
    mutating func advance(to position: Sequence) {
        guard let end = current?.upperBound else { return }
        current = position < end ? position..<end : next.take()
    }
}
