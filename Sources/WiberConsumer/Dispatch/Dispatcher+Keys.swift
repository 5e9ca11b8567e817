import WiberBase

/// Order by key.
extension Dispatcher {
    /// The number of closed messages whose keys stay blocked until ``releaseKeys(count:)``.
    public var blockedKeyCount: Int { keys?.uncommittedCount ?? 0 }

    /// Unblocks keys, once the state of the moment at which ``blockedKeyCount`` was `count` is
    /// committed.
    public mutating func releaseKeys(count: Int) { keys?.didCommit(count: count) }

    mutating func noteClosedKeys() {
        for sequence in tracker.takeClosed() { keys?.close(sequence) }
        if Mutant.keyReleasedBeforeCommit.isOn { releaseKeys(count: blockedKeyCount) }
    }

    mutating func nextKeyedStep(_ run: Run, _ host: any DispatchHost) -> Step {
        if let start = keys?.resumeFrom {
            var position = tracker.progress.open.position(from: start)
            if Mutant.keysForgottenOnFailover.isOn, tracker.progress.open.heldCount == 0 {
                position = nil
            }
            if let position { return .resume(tracker.progress.open[position]) }
            keys?.finishResuming()
        }
        if let position = nextUnblocked() { return .deliverOpen(position) }
        let heldCount = tracker.progress.open.heldCount
        if heldCount < KeyOrder.heldMax, let sequence = nextUnread(run, host) {
            return .hold(sequence)
        }
        if heldCount > 0, blockedKeyCount > 0 { return .stop(.committing) }
        return .stop(heldCount < KeyOrder.heldMax ? catchUp(run) : .caughtUp)
    }

    /// Whether a client would get nothing, because all known messages wait for their keys.
    mutating func areKeysBusy(_ host: any DispatchHost) -> Bool {
        guard keys != nil, keys?.resumeFrom == nil, nextUnblocked() == nil else { return false }
        return unreadCount(host) == 0 || tracker.progress.open.heldCount >= KeyOrder.heldMax
    }

    private mutating func nextUnblocked() -> Int? {
        while let sequence = keys?.next {
            if let position = tracker.progress.open.position(of: sequence),
                tracker.progress.open[position].deliveries == 0
            {
                return position
            }
            keys?.removeNext()
        }
        return nil
    }
}
