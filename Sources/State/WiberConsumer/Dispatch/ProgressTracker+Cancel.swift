public import WiberBase

extension ProgressTracker {
    /// Ends a canceled message whose attempt is over, and returns `false` for any other message.
    mutating func finishIfCanceling(at position: Int) -> Bool {
        guard progress.open[position].mark == .canceling else { return false }
        if Mutant.canceledJobRetried.isOn {
            update(at: position, .soon) { $0.mark = .plain }
            return false
        }
        finish(at: position, as: .canceled)
        raise(to: .now)
        return true
    }
}

extension Redelivery {
    fileprivate mutating func cancel(
        _ sequence: Sequence,
        at now: Instant,
        _ tracker: inout ProgressTracker
    ) {
        guard let position = tracker.progress.open.position(of: sequence),
            tracker.progress.open[position].phase == .running
        else { return }
        tracker.update(at: position, .now) { $0.mark = .canceling }
        // This leader has not sent a message that is still reserved, so the next run ends it.
        guard tracker.progress.open[position].stage == .reserved,
            !resumeLease(at: position, &tracker)
        else { return }
        setDeadline(at: position, now, &tracker)
    }
}

extension Dispatcher {
    /// Makes the running attempt of a message its last one.
    public mutating func cancel(running sequence: Sequence, at now: Instant) {
        redelivery.cancel(sequence, at: now, &tracker)
    }

    /// Forgets the texts of the errors that no message has, so that no checkpoint repeats them.
    public mutating func dropUnusedErrors() { tracker.dropUnusedErrors() }
}
