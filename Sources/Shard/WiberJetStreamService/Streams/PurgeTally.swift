import WiberBase
import WiberTopic

/// Counts the messages that a purge by subject matches, and finds the newest `keep` of them.
struct PurgeTally {
    private let keep: Int
    private var total = 0
    /// The newest `keep` sequences so far.
    private var newest = Heap<Sequence>()

    init(keep: Int) { self.keep = keep }

    mutating func add(_ messages: SubjectMessages) {
        total += messages.count
        for sequence in messages.newest(keep) {
            guard newest.count < keep || newest.first ?? sequence < sequence else { break }
            newest.insert(sequence)
            if newest.count > keep { newest.popFirst() }
        }
    }

    /// Returns the oldest message that stays, if any, and the number of messages before it.
    func finish() -> (firstKept: Sequence?, count: UInt64) {
        total > keep ? (newest.first, UInt64(total - keep)) : (nil, 0)
    }
}
