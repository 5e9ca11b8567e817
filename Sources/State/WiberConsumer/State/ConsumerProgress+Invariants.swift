import WiberBase

/// The checks that only tests and the simulator run
/// (docs/design/consumers.md#consumer-bookkeeping).
extension ConsumerProgress {
    /// The approximate number of entries that ``checkConsistency()`` visits.
    var checkSize: Int {
        let words = waiting.wordCount(from: .zero) + exhausted.wordCount(from: .zero)
        return open.count + retryTable.count + words + errors.count + keyRecords.count
    }

    /// Checks each table, and that a message is at most one of waiting, open, retrying and exhausted.
    func checkConsistency() {
        open.checkConsistency()
        waiting.checkConsistency()
        exhausted.checkConsistency()
        retryTable.checkConsistency()
        errors.checkConsistency()
        keyRecords.checkConsistency()
        open.visitAll { checkIsOnly("open", $0.sequence) }
        retryTable.visit(from: .zero) { retry in
            invariant(!isOpen(retry.sequence), "retrying message \(retry.sequence) is also open")
            checkIsOnly("retrying", retry.sequence)
            return true
        }
        exhausted.forEachWord(from: .zero, to: Sequence(.max)) { word, bits in
            let both = bits & waiting.bits(inWord: word)
            invariant(both == 0, "an exhausted message in word \(word) is also waiting")
        }
    }

    private func checkIsOnly(_ state: StaticString, _ sequence: Sequence) {
        invariant(!waiting.contains(sequence), "\(state) message \(sequence) is also waiting")
        invariant(!exhausted.contains(sequence), "\(state) message \(sequence) is also exhausted")
    }
}
