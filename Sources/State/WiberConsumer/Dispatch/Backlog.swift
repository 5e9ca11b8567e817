import WiberBase

/// The messages of a filtered consumer that match and have not been delivered yet.
///
/// A search of the stored messages builds the set, which then follows the applied chunks.
struct Backlog {
    private(set) var candidates = SequenceBitmap()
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

    var memoryBytes: Int { candidates.memoryBytes + latestBytes }

    /// Whether a later message may still replace a candidate.
    var isChoosingLatest: Bool { scanPosition.map { $0 < latestBefore } ?? false }

    /// The next message to deliver.
    ///
    /// During the reading, the last candidate is held back so that "0 pending" is never said early.
    var next: Sequence? {
        if Mutant.pendingZeroEarly.isOn { return candidates.first }
        guard scanPosition != nil else { return candidates.first }
        return candidates.count > 1 && !isChoosingLatest ? candidates.first : nil
    }

    /// Adds a message that matches the filters, and without a subject is known to be wanted.
    mutating func add(_ sequence: Sequence, subject: UnsafeRawBufferPointer?) {
        guard sequence < latestBefore, let subject else { return candidates.insert(sequence) }
        let key = isPerSubject ? Array(subject) : []
        let older = latest[key]
        guard older ?? .zero < sequence else { return }
        latest[key] = sequence
        candidates.insert(sequence)
        if let older { candidates.remove(from: older, to: older.next) }
        if older == nil { latestBytes += 80 + subject.count }
    }

    /// Adds messages that are known to be wanted.
    mutating func add(_ bits: UInt64, inWord word: UInt64) { candidates.insert(bits, inWord: word) }

    /// Starts another reading, unless one is under way.
    mutating func resumeScan(from start: Sequence) { scanPosition = scanPosition ?? start }

    /// Records that the reading has reached `position`, where `end` follows the last message.
    mutating func advanceScan(to position: Sequence, end: Sequence) {
        guard let old = scanPosition else { return }
        scanPosition = max(old, position) < end ? max(old, position) : nil
        if !isChoosingLatest { (latest, latestBytes) = ([:], 0) }
    }

    /// Removes the messages in `start..<end`, and returns their number.
    @discardableResult
    mutating func remove(from start: Sequence, to end: Sequence) -> UInt64 {
        let count = candidates.count
        candidates.remove(from: start, to: end)
        return count - candidates.count
    }

    /// Removes the messages in `range` that `deleted` lists, and returns the words looked at.
    mutating func remove(in range: Range<Sequence>, deleted: (UInt64) -> UInt64) -> Int {
        candidates.remove(from: range.lowerBound, to: range.upperBound, chosen: deleted)
    }
}
