import WiberBase

/// The messages of a filtered consumer that match and have not been delivered yet.
///
/// The set is built from the subject index or by one reading of the log, and then follows the applied chunks.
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
        candidates.insert(sequence)
        guard sequence < latestBefore, let subject else { return }
        if let older = latest.updateValue(sequence, forKey: isPerSubject ? Array(subject) : []) {
            if older != sequence { candidates.remove(from: older, to: older.next) }
        } else {
            latestBytes += 80 + subject.count
        }
    }

    /// Records that the reading has reached `position`, where `end` follows the last message.
    mutating func advanceScan(to position: Sequence, end: Sequence) {
        guard let old = scanPosition else { return }
        scanPosition = max(old, position) < end ? max(old, position) : nil
        if !isChoosingLatest { (latest, latestBytes) = ([:], 0) }
    }

    mutating func remove(from start: Sequence, to end: Sequence) {
        candidates.remove(from: start, to: end)
    }
}
