import WiberBase
import WiberPeerProtocol

/// The outcomes of a run's publishes, in order, and the log entry that they depend on.
struct PublishOutcomes {
    /// The number of outcomes beyond which details are dropped, so that the reply fits a frame.
    private static let detailsMax = 1_024

    /// Consecutive stored publishes share an element.
    ///
    /// A stamp is zero until the commit.
    var runs: [ForwardRun] = []
    /// The entry that must be committed before the reply, or `nil` if there is none.
    private(set) var fence: LogIndex?
    /// Whether an outcome describes the topic's present state, which only its true leader knows.
    var isRead = false

    /// The first sequence, if all publishes were stored and need no more than their sequences.
    var storedFrom: Sequence? {
        guard runs.count == 1, runs[0].isPlainlyStored else { return nil }
        return runs[0].first
    }

    /// Refuses the next publish unless the one `distance` places before it is in the log.
    @inline(__always)
    func requireSuccess(before distance: UInt8) throws(PublishRefusal) {
        guard distance > 0 else { return }
        if Mutant.sqsPredecessorIgnored.isOn { return }
        var rest: Int = Int(distance)
        let predecessor: ForwardRun? = runs.last { run in
            rest -= Int(run.count)
            return rest <= 0
        }
        guard predecessor?.outcome == .stored || predecessor?.outcome == .duplicate else {
            throw PublishRefusal(.conflict)
        }
    }

    /// Records a stored publish; `value` is that of its counter or batch, if any.
    mutating func recordStored(_ sequence: Sequence, wantsStamp: Bool, value: String = "") {
        fence = CommitWaiter.open
        let last = runs.count - 1
        if !wantsStamp, value.isEmpty, last >= 0, runs[last].isPlainlyStored,
            runs[last].first.rawValue &+ UInt64(runs[last].count) == sequence.rawValue
        {
            runs[last].count += 1
            return
        }
        let stamp = wantsStamp ? LogicalTime.zero : nil
        runs.append(ForwardRun(first: sequence, count: 1, outcome: .stored, stamp: stamp))
        if !value.isEmpty { runs[last + 1].detail = value }
    }

    /// Records a batch whose reply does not wait for the commit.
    mutating func recordDeferred(_ sequence: Sequence, value: String) {
        let earlier: LogIndex? = fence
        recordStored(sequence, wantsStamp: false, value: value)
        fence = earlier
    }

    mutating func recordDuplicate(of sequence: Sequence, at index: LogIndex, wantsStamp: Bool) {
        var index = index
        if Mutant.duplicateBeforeCommit.isOn { index = .zero }
        fence = max(fence ?? .zero, index)
        if index == CommitWaiter.open { isRead = true }
        let stamp = wantsStamp ? LogicalTime.zero : nil
        runs.append(ForwardRun(first: sequence, count: 1, outcome: .duplicate, stamp: stamp))
    }

    /// Adds its job's UUID to the last outcome, which then shares no element with the next one.
    ///
    /// - Precondition: The last publish has an element of its own.
    mutating func nameLast(_ job: JobUUID) { runs[runs.count - 1].job = job }

    /// Records a failed condition, which holds only if everything admitted so far is committed.
    mutating func recordConflict(_ refusal: PublishRefusal, last: Sequence) {
        fence = CommitWaiter.open
        if [.conflict, .idConflict].contains(refusal.outcome) || refusal.error == .atomicDuplicate {
            isRead = true
        }
        record(refusal, first: last)
    }

    mutating func record(_ refusal: PublishRefusal, first: Sequence = .zero) {
        var run = ForwardRun(first: first, count: 1, outcome: refusal.outcome)
        if let error = refusal.error { run.first = Sequence(UInt64(error.rawValue)) }
        if let last = refusal.last { run.first = last }
        if runs.count < Self.detailsMax { run.detail = refusal.detail }
        runs.append(run)
    }

    /// Records the outcomes of `other`.
    mutating func append(_ other: PublishOutcomes) {
        runs += other.runs
        isRead = isRead || other.isRead
        fence = other.fence.map { max($0, fence ?? .zero) } ?? fence
    }

    mutating func removeAll() {
        runs.removeAll(keepingCapacity: true)
        fence = nil
        isRead = false
    }
}

extension ForwardRun {
    /// Whether the publishes are stored, and their replies need no more than their sequences.
    var isPlainlyStored: Bool { outcome == .stored && stamp == nil && detail.isEmpty && job == nil }
}

/// The reason why a publish is not stored.
struct PublishRefusal: Error {
    let outcome: PublishOutcome
    /// The value that the error quotes.
    private(set) var detail = ""
    /// The rule that the publish breaks, if the outcome is `rejected`.
    private(set) var error: FeatureError?
    /// The sequence that a condition should have named.
    private(set) var last: Sequence?
    /// The position of the refused message among those of its atomic batch that are to be stored.
    var position: Int?

    /// The exceeded quota of bytes that is the space for the queue of an MQTT session.
    static var fullQueue: PublishRefusal { PublishRefusal(.quotaOfBytes, quoting: "queue".utf8) }

    init(_ outcome: PublishOutcome) { self.outcome = outcome }

    init(last: Sequence) { (outcome, self.last) = (.conflict, last) }

    init(_ error: FeatureError, _ detail: String = "") {
        (outcome, self.error, self.detail) = (.rejected, error, detail)
    }

    /// Returns the refusal of a batch for the job at `index`, which it names if it has a text.
    func naming(jobAt index: Int) -> PublishRefusal {
        guard let error, error != .workflowsFull else { return self }
        let text: String = (detail.isEmpty ? "" : detail + " ") + JobTally.remark(aboutJobAt: index)
        return text.utf8.count <= ForwardRun.detailLengthMax ? PublishRefusal(error, text) : self
    }

    /// Creates a refusal that quotes the start of a value, without its control characters.
    init(_ outcome: PublishOutcome, quoting value: some Collection<UInt8>) {
        self.outcome = outcome
        // An invalid byte becomes a replacement character of three bytes.
        let start = value.prefix(ForwardRun.detailLengthMax / 3)
        detail = String(decoding: start.filter { $0 >= 0x20 }, as: UTF8.self)
    }
}
