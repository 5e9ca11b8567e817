import WiberBase
import WiberTopic

/// Counts the messages that a purge by subject matches, and finds the newest `keep` of them.
struct PurgeTally {
    private let keep: Int
    private var total = 0
    /// A superset of the newest `keep` sequences, in no order.
    private var newest: [Sequence] = []

    init(keep: Int) { self.keep = keep }

    mutating func add(_ messages: SubjectMessages) {
        total += messages.count
        newest += messages.newest(keep)
        if newest.count / 2 > keep { dropOlder() }
    }

    /// Returns the oldest message that stays, if any, and the number of messages before it.
    mutating func finish() -> (firstKept: Sequence?, count: UInt64) {
        guard total > keep else { return (nil, 0) }
        if newest.count > keep { dropOlder() }
        return (newest.min(), UInt64(total - keep))
    }

    private mutating func dropOlder() {
        newest.sort(by: >)
        newest.removeLast(newest.count - keep)
    }
}
