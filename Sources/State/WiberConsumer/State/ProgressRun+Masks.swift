import WiberBase

/// Runs that describe a set of sequences in about two bits for each, or less if they are consecutive.
extension ProgressRun {
    /// Calls `visit` with each word of the run, and the bits of the run's messages in it.
    func forEachWord(_ visit: (_ word: UInt64, _ bits: UInt64) -> Void) {
        for word in first.word...end.previous.word {
            visit(word, mask & first.bitsOnward(inWord: word) & ~end.bitsOnward(inWord: word))
        }
    }
}

extension SequenceBitmap {
    /// Returns runs of a kind with a mask, for the members in `start..<end`.
    func runs(_ kind: ProgressRun.Kind, from start: Sequence, to end: Sequence) -> [ProgressRun] {
        var runs: [ProgressRun] = []
        forEachWord(from: start, to: end) { word, bits in
            let (low, high) = (bits.trailingZeroBitCount, 64 - bits.leadingZeroBitCount)
            var run = ProgressRun(
                kind,
                first: Sequence(word << 6 + UInt64(low)),
                end: Sequence(word << 6 + UInt64(high))
            )
            if bits.nonzeroBitCount < high - low { run.mask = bits }
            if let last = runs.last, last.end == run.first, last.mask & run.mask == .max,
                last.length + run.length <= ProgressRun.maskedLengthMax
            {
                runs[runs.count - 1].end = run.end
            } else {
                runs.append(run)
            }
        }
        return runs
    }
}

extension ConsumerProgress {
    /// Returns sorted `runs` from `start` on, with runs for the waiting messages between them.
    func addingWaiting(to runs: [ProgressRun], from start: Sequence) -> [ProgressRun] {
        guard !waiting.isEmpty else { return runs }
        var result: [ProgressRun] = []
        var next = start
        for run in runs {
            result += waiting.runs(.waiting, from: next, to: run.first)
            result.append(run)
            next = run.end
        }
        result += waiting.runs(.waiting, from: next, to: Sequence(.max))
        return result
    }
}
