public import WiberBase

/// The running jobs whose deadline has passed, which only the leader knows
/// (docs/design/jobs.md#deadlines).
public struct OverdueJobs {
    /// The jobs, and some that have ended since.
    private var sequences = SequenceBitmap()

    mutating func insert(_ sequence: Sequence, among open: OpenMessages) {
        if Mutant.expiredJobStarts.isOn { return }
        if sequences.count > 2 * open.count + 64 {
            let old = exchange(&sequences, with: SequenceBitmap())
            open.visitAll { if old.contains($0.sequence) { sequences.insert($0.sequence) } }
        }
        sequences.insert(sequence)
    }

    /// Makes a job whose delivery has ended dead, or returns `false` unless it is overdue.
    func expire(at position: Int, error: String? = nil, _ tracker: inout ProgressTracker) -> Bool {
        guard !sequences.isEmpty, sequences.contains(tracker.progress.open[position].sequence),
            tracker.progress.open[position].mark != .canceling
        else { return false }
        tracker.expire(at: position, error: error)
        return true
    }

    /// Forgets which running jobs are overdue, because their deadlines have changed.
    public static func forget(in queue: inout Dispatcher) { queue.redelivery.overdue = Self() }

    /// Handles the deadline of a queue's ready job.
    ///
    /// - Returns: `false` if the job waits and the consumer has not opened it. The caller must then
    ///   log its move before the consumer's next entry.
    public static func expire(
        _ sequence: Sequence,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    ) -> Bool {
        guard let job = queue.tracker.progress.unfinished(sequence) else {
            return queue.tracker.progress.isFinished(sequence)
        }
        let isUnsent = job.stage == .reserved && job.mark != .canceling && !job.terms.isRepeat
        let state = isUnsent ? .waiting : JobMachine.State(job)
        let effect = JobMachine.step(state, .expire, isCurrent: true).effect
        if effect == .expireLater {
            queue.redelivery.overdue.insert(sequence, among: queue.tracker.progress.open)
        }
        if Mutant.expirySkipsRetries.isOn, job.phase == .retrying { return true }
        guard effect == .expire, job.stage != .dead,
            let position = JobLeases.open(sequence, &queue, host)
        else { return true }
        queue.tracker.expire(at: position)
        return true
    }
}

extension ProgressTracker {
    /// Makes a job dead, with the error of its last attempt unless `error` is newer.
    mutating func expire(at position: Int, error: String? = nil) {
        let sequence = progress.open[position].sequence
        setRecipient(nil, of: sequence)
        markDead(at: position, .expired(error ?? progress.lastError(of: sequence)?.text ?? ""))
    }
}
