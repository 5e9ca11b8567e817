import WiberBase

/// Order by key.
extension Dispatcher {
    mutating func noteClosedKeys() {
        for sequence in tracker.takeClosed() { keys?.close(sequence) }
    }

    mutating func nextKeyedStep(_ pass: Pass, _ host: any DispatchHost) -> Step {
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
        if heldCount < KeyOrder.heldMax, let sequence = nextUnread(pass, host) {
            return .hold(sequence)
        }
        return .stop(heldCount < KeyOrder.heldMax ? catchUp(pass) : .caughtUp)
    }

    /// Whether a client would get nothing, because all known messages wait for their keys.
    mutating func areKeysBusy(_ host: any DispatchHost) -> Bool {
        guard keys != nil, keys?.resumeFrom == nil, nextUnblocked() == nil else { return false }
        return unreadCount(host) == 0 || tracker.progress.open.heldCount >= KeyOrder.heldMax
    }

    private mutating func nextUnblocked() -> Int? {
        while let sequence = keys?.next {
            if let position = heldPosition(of: sequence) { return position }
            keys?.removeNext()
        }
        return nil
    }
}
