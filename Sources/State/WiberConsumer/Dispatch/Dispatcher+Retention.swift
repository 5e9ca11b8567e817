public import WiberBase

/// A message that a consumer is done with.
public struct FinishedMessage: Sendable {
    /// The message's sequence.
    public let sequence: Sequence
    /// The size of the message's body, in bytes; 0 if the dispatcher does not know it.
    public let length: UInt32
    /// The end that a job queue remembers, if any.
    public internal(set) var outcome: JobOutcome?
    /// The number of deliveries that were not handed back; 0 if the dispatcher does not know it.
    public internal(set) var attempts: UInt32 = 0
    /// The duration of a job's last attempt, in nanoseconds; 0 if the dispatcher does not know it.
    public internal(set) var runTime: UInt64 = 0
}

extension [FinishedMessage] {
    /// Adds the duration of an attempt, if its answer has just finished the job.
    mutating func note(runTime: UInt64, ofLast sequence: Sequence) {
        if last?.sequence == sequence { self[count - 1].runTime = runTime }
    }
}

extension FinishedMessage {
    init(_ open: OpenMessage) {
        self.init(sequence: open.sequence, length: open.length, attempts: open.attempts)
    }

    func ending(as outcome: Outcome) -> Self {
        var ended = self
        ended.outcome = JobOutcome(outcome)
        return ended
    }
}

/// The facts that work-queue and interest retention need
/// (docs/design/consumers.md#retention-by-consumers).
extension Dispatcher {
    /// Starts or stops listing the messages that become done.
    public mutating func listFinished(_ isListing: Bool) {
        tracker.finished = isListing ? tracker.finished ?? [] : nil
    }

    /// Moves the messages that have become done since the last call into an empty array.
    public mutating func takeFinished(into messages: inout [FinishedMessage]) {
        guard tracker.finished?.isEmpty == false, let finished = tracker.finished.take() else {
            return
        }
        // Exchanging the arrays spares each acknowledgement an allocation.
        (tracker.finished, messages) = (messages, finished)
    }

    /// Makes up to `most` matching messages before `end` done, without delivering them.
    ///
    /// A mirror or a source reads its origin directly, and uses a consumer only to
    /// acknowledge what it has committed (docs/design/copies.md#logged-positions).
    public mutating func acknowledgeUnread(
        before end: Sequence,
        most: Int,
        _ host: any DispatchHost
    ) {
        // A client may have pulled from the consumer.
        tracker.finish(from: .zero, to: end, as: .acknowledged)
        tracker.acknowledgeUnread(before: min(end, host.nextSequence), most: most, &backlog, host)
    }

    /// Counts the consumer as active until the time by which its copy sends the next request.
    public mutating func keepActive(until end: Instant) { inactivity.keepActive(until: end) }

    /// Returns the end of a run of messages from `sequence` on that the consumer may still need.
    ///
    /// The result is `sequence` itself if the consumer does not need that message. An exhausted
    /// message is needed, and so is one that the scan has not reached. Matches that are only counted
    /// are left to ``countedEnd(from:)``.
    ///
    /// - Precondition: The message is applied.
    public func neededEnd(from sequence: Sequence) -> Sequence {
        guard sequence >= tracker.progress.marks.cursor else {
            if !tracker.progress.isFinished(sequence) { return sequence.next }
            if Mutant.exhaustedNotNeeded.isOn { return sequence }
            return tracker.progress.exhausted.contains(sequence) ? sequence.next : sequence
        }
        guard let isCandidate = backlog?.candidates.contains(sequence) else {
            return Sequence(.max)
        }
        if isCandidate { return sequence.next }
        if Mutant.unscannedNotNeeded.isOn { return sequence }
        return scanPosition.map { $0 <= sequence } == true ? Sequence(.max) : sequence
    }
}

extension ProgressTracker {
    fileprivate mutating func acknowledgeUnread(
        before end: Sequence,
        most: Int,
        _ backlog: inout Backlog?,
        _ host: any DispatchHost
    ) {
        for _ in 0..<most {
            let next =
                backlog == nil ? host.firstKept(from: progress.cursor) : backlog?.candidates.first
            guard let sequence = next, sequence < end else { break }
            take(FinishedMessage(sequence: sequence, length: 0), as: .acknowledged)
            backlog?.remove(from: .zero, to: sequence.next)
            updateMarks(.soon) { marks in
                marks.delivered.consumer &+= 1
                marks.delivered.stream = max(marks.delivered.stream, sequence)
            }
        }
        raiseFloor()
    }
}
