public import WiberBase

/// The records that a leader leaves for the next one (docs/design/consumers.md#leases).
extension Dispatcher {
    /// Makes the progress exact, for the last state entry before a handover.
    public mutating func prepareHandover(at now: Instant) {
        releaseReservations(at: now)
        redelivery.prepareHandover()
    }

    /// Logs the deadlines again, after cluster time has stepped.
    ///
    /// The leader's own timers are monotonic, so the step does not move them.
    public mutating func restateDeadlines(_ host: any DispatchHost) {
        redelivery.restateDeadlines(&tracker, host)
    }

    /// Returns ``ProgressMarks/recentFrom`` for a record that no client waits for.
    ///
    /// Fast workers acknowledge a whole window between two records. If a failure loses those
    /// acknowledgements, full leases would stop the consumer for its ack wait.
    var firstRecentDelivery: UInt64 {
        let most = definition.configuration.ackPendingMax
        guard hasUnloggedAcks, !logsFirst, most > 0,
            2 * UInt64(tracker.progress.open.deliveredCount) > most,
            tracker.progress.marks.delivered.consumer > tracker.loggedDelivery
        else { return 0 }
        return tracker.loggedDelivery + 1
    }
}
