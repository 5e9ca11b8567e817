import WiberBase
import WiberConsumer
import WiberSubject

/// The search of one range index for one consumer, which may take several steps.
struct RangeSearch {
    private let index: RangeIndex
    /// The part of the index that is searched.
    let range: Range<Sequence>
    /// Whether only the newest message of each subject is wanted.
    private let wantsLatest: Bool
    /// The walks that are not finished, of which the last one is under way.
    private var walks: [SubjectWalk]
    /// The matches so far, for each word from the start of the index on; empty before the first.
    private var words: [UInt64] = []

    /// Starts a search of `wanted`, which ends early where the consumer stops wanting the latest.
    init(
        _ index: RangeIndex,
        in wanted: Range<Sequence>,
        latestBefore: Sequence,
        walks: [SubjectWalk]
    ) {
        self.index = index
        self.walks = walks
        let start = wanted.lowerBound
        wantsLatest = start < latestBefore
        let end = min(wanted.upperBound, index.range.upperBound)
        range = start..<(wantsLatest ? min(latestBefore, end) : end)
    }

    /// Whether the consumer has been given all matches.
    var isDone: Bool { walks.isEmpty }

    /// Continues for about `most` steps, and returns how many it has taken.
    ///
    /// `removed` returns the bits of the deleted messages in a word. `add` takes the matches that
    /// are not the latest of a subject, including deleted ones.
    mutating func advance(
        most: Int,
        for consumer: ConsumerRunner,
        removed: (UInt64) -> UInt64,
        add: (_ bits: UInt64, _ word: UInt64) -> Void
    ) -> Int {
        var steps = 0
        let index = index
        while steps < most, var walk = walks.popLast() {
            var extra = 0
            steps += index.advance(&walk, most: most - steps) { subject, offsets in
                guard wantsLatest else { return mark(offsets) }
                extra += addLatest(of: subject, offsets, to: consumer, removed)
            }
            steps += extra
            if !walk.isDone { walks.append(walk) }
        }
        guard isDone else { return steps }
        for (position, marked) in words.enumerated() where marked != 0 {
            let word = index.range.lowerBound.word + UInt64(position)
            let bits = marked & range.lowerBound.bitsOnward(inWord: word)
            add(bits & ~range.upperBound.bitsOnward(inWord: word), word)
            steps += 2
        }
        return steps + words.count / 32
    }

    private mutating func mark(_ offsets: ArraySlice<UInt16>) {
        let first = index.range.lowerBound
        if words.isEmpty {
            words = Array(repeating: 0, count: Int(index.range.upperBound.word - first.word) + 1)
        }
        for offset in offsets {
            let place = Int(first.rawValue & 63) + Int(offset)
            words[place >> 6] |= 1 << UInt64(place & 63)
        }
    }

    /// Gives the consumer the newest message of a subject, and returns the steps that this took.
    private func addLatest(
        of subject: UnsafeRawBufferPointer,
        _ offsets: ArraySlice<UInt16>,
        to consumer: ConsumerRunner,
        _ removed: (UInt64) -> UInt64
    ) -> Int {
        var steps = 4 + subject.count / 32
        for offset in offsets.reversed() {
            let sequence = Sequence(index.range.lowerBound.rawValue + UInt64(offset))
            guard range.contains(sequence) else { continue }
            guard removed(sequence.word) & sequence.bit != 0 else {
                consumer.addMatch(sequence, subject: subject)
                break
            }
            steps += 1
        }
        return steps
    }
}
