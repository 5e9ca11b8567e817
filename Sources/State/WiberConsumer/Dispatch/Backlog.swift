import WiberBase

/// The messages of a filtered consumer that match and have not been delivered yet.
///
/// A search of the stored messages builds the set, which then follows the applied chunks. When
/// memory is short, only the first matches are listed, and the others are counted
/// (docs/design/consumers.md#shrinking-backlogs).
struct Backlog {
    /// The words that a bitmap keeps when it shrinks, and the matches below which it is refilled.
    private static let wordsMin = 4

    private(set) var candidates = SequenceBitmap()
    /// The matches after the last candidate.
    private(set) var counted = CountedMatches()
    /// Whether all matches must be listed, because their sizes are measured against a limit.
    var listsAll = false
    /// Whether the present review lists its matches.
    private var isRefilling = false
    /// Whether the last refill has covered all matches, so that those since then are listed too.
    private var isCatchingUp = false
    /// The first sequence that the reading has not reached; `nil` once it has caught up.
    private(set) var scanPosition: Sequence?
    /// The newest match of each subject before ``latestBefore``, while the reading is there.
    private var latest: [[UInt8]: Sequence] = [:]
    private var latestBytes = 0
    private let latestBefore: Sequence
    private let isPerSubject: Bool

    init(_ definition: ConsumerDefinition, from start: Sequence) {
        scanPosition = start
        latestBefore = definition.latestBefore
        isPerSubject = definition.configuration.deliverPolicy == .lastPerSubject
    }

    var memoryBytes: Int { candidates.memoryBytes + counted.memoryBytes + latestBytes }

    /// The number of matches so far, which includes the deleted ones in stale ranges.
    var count: UInt64 { candidates.count + counted.count }

    /// Whether the candidates are all matches.
    var isComplete: Bool { scanPosition == nil && counted.isEmpty }

    /// The first sequence that is or may be a match, if there is one.
    var start: Sequence? { candidates.first ?? counted.start ?? scanPosition }

    /// Whether a later message may still replace a candidate.
    var isChoosingLatest: Bool { scanPosition.map { $0 < latestBefore } ?? false }

    /// The next message to deliver.
    ///
    /// While more may follow, the last candidate is held back, so that "0 pending" is said on time.
    var next: Sequence? {
        if Mutant.pendingZeroEarly.isOn { return candidates.first }
        guard !isComplete else { return candidates.first }
        return candidates.count > 1 && !isChoosingLatest ? candidates.first : nil
    }

    /// Adds a message that matches the filters, and without a subject is known to be wanted.
    mutating func add(_ sequence: Sequence, subject: UnsafeRawBufferPointer?) {
        guard sequence < latestBefore, let subject else {
            return add(sequence.bit, inWord: sequence.word)
        }
        let key = isPerSubject ? Array(subject) : []
        let older = latest[key]
        guard older ?? .zero < sequence else { return }
        latest[key] = sequence
        candidates.insert(sequence)
        if let older { candidates.remove(from: older, to: older.next) }
        if older == nil { latestBytes += 80 + subject.count }
    }

    /// Adds messages that are known to be wanted.
    mutating func add(_ bits: UInt64, inWord word: UInt64) {
        guard counted.isEmpty else { return counted.append(bits, inWord: word) }
        candidates.insert(bits, inWord: word)
    }

    /// Starts another reading, unless one is under way.
    mutating func resumeScan(from start: Sequence) { scanPosition = scanPosition ?? start }

    /// Records that the reading has reached `position`, where `end` follows the last message.
    mutating func advanceScan(to position: Sequence, end: Sequence) {
        guard let old = scanPosition else { return }
        scanPosition = max(old, position) < end ? max(old, position) : nil
        if !isChoosingLatest { (latest, latestBytes) = ([:], 0) }
    }

    /// Removes the candidates in `start..<end`, and returns their number.
    @discardableResult
    mutating func remove(from start: Sequence, to end: Sequence) -> UInt64 {
        let count = candidates.count
        candidates.remove(from: start, to: end)
        return count - candidates.count
    }

    /// Forgets the deleted messages in `start..<end`, and returns how many are known to be matches.
    mutating func didDelete(from start: Sequence, to end: Sequence) -> UInt64 {
        remove(from: start, to: end) + (counted.isEmpty ? 0 : counted.remove(from: start, to: end))
    }

    /// Removes the messages in `range` that `deleted` lists, and returns the words looked at.
    mutating func remove(in range: Range<Sequence>, deleted: (UInt64) -> UInt64) -> Int {
        counted.markStale(from: range.lowerBound, to: range.upperBound)
        return candidates.remove(from: range.lowerBound, to: range.upperBound, chosen: deleted)
    }

    // MARK: Shrinking and reviews

    /// The number of words that could be replaced with counts.
    ///
    /// The latest messages of the subjects stay, because a search of one range cannot find them.
    var spareWords: Int {
        listsAll ? 0 : max(0, candidates.wordCount(from: latestBefore) - Self.wordsMin)
    }

    var needsRefill: Bool {
        !counted.isEmpty && (candidates.count < Self.wordsMin || isCatchingUp || listsAll)
    }

    var needsSearch: Bool {
        guard scanPosition == nil, !counted.isEmpty else { return scanPosition != nil }
        return needsRefill || counted.review != nil || !counted.isRecounted(for: .max)
    }

    mutating func shrink(toWords words: Int) {
        guard spareWords > words else { return }
        var earlier = CountedMatches()
        candidates.truncate(keeping: Self.wordsMin + words, from: latestBefore) {
            earlier.append($1, inWord: $0)
        }
        counted.prepend(earlier)
        isCatchingUp = false
    }

    /// Deliveries wait for a refill, which therefore precedes the scan and any recount.
    mutating func nextReview(words: Int) -> Range<Sequence>? {
        if let review = counted.review { return review }
        let words = UInt64(max(words, Self.wordsMin))
        isRefilling = needsRefill
        if isRefilling {
            isCatchingUp = counted.beginRefill(words: words)
        } else if scanPosition == nil {
            counted.beginRecount(words: words)
        }
        return counted.review
    }

    mutating func confirm(_ bits: UInt64, inWord word: UInt64) {
        candidates.insert(counted.confirm(bits, inWord: word, canList: isRefilling), inWord: word)
    }

    /// Returns the number of matches that have turned out to be deleted.
    mutating func advanceReview(to position: Sequence) -> UInt64 { counted.advance(to: position) }

    mutating func requestRecount() -> UInt64 { counted.requestRecount() }
}
