import WiberBase

/// The committed messages of an ``IndexedTopic`` with their keys, which answers every lookup by
/// looking at all of them.
final class KeyLedger {
    private(set) var messages = MessageLedger()
    /// The key of each message, from sequence 1.
    private var keys: [KeyPattern] = []

    /// The last committed entry.
    var index: LogIndex { messages.lastEntry.index }

    func apply(_ chunk: Chunk, keys: [KeyPattern]) {
        messages.apply(chunk)
        self.keys += keys
    }

    /// - Precondition: The message is committed.
    func key(of sequence: UInt64) -> KeyPattern { keys[Int(sequence) - 1] }

    /// The matching messages that have existed at any moment since an entry, oldest first.
    func possible(_ pattern: KeyPattern, since start: LogIndex) -> [UInt64] {
        var found: [UInt64] = []
        for (offset, key) in keys.enumerated() where pattern.matches(key) {
            let sequence = UInt64(offset) + 1
            if messages[sequence].deletedAt > start { found.append(sequence) }
        }
        return found
    }

    /// Whether a message has existed at every moment since an entry.
    func isCertain(_ sequence: UInt64, since start: LogIndex) -> Bool {
        messages[sequence].isLive && messages[sequence].addedAt <= start
    }

    /// The matching messages that exist now, oldest first.
    func live(_ pattern: KeyPattern) -> [UInt64] { possible(pattern, since: index) }

    /// The counts that a request, sent after the entry `start`, may report for these messages.
    func counts(of possible: [UInt64], since start: LogIndex) -> ClosedRange<Int> {
        possible.count { isCertain($0, since: start) }...possible.count
    }

    /// The first of these messages that existed after each entry from `start` on, or 0 for none.
    func firsts(of possible: [UInt64], since start: LogIndex) -> [UInt64] {
        (start.rawValue...index.rawValue).map { moment in
            possible.first {
                messages[$0].addedAt.rawValue <= moment && moment < messages[$0].deletedAt.rawValue
            } ?? 0
        }
    }
}
