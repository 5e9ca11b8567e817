import WiberConsumer

/// How far a client has come at one moment (docs/design/consumers.md#consumer-liveness).
struct ProgressSample {
    /// The messages that the client must still finish.
    ///
    /// The count omits the subjects that only some versions of the filter select. Their deliveries
    /// move the cursor, or with keys and priorities reduce the number of waiting messages.
    private let remaining: Int
    private let cursor: UInt64
    private let waiting: UInt64

    init(remaining: Int, of consumer: LoggedConsumer? = nil) {
        self.remaining = remaining
        cursor = consumer?.examined ?? 0
        waiting = consumer?.stored.progress.waitingCount ?? 0
    }

    /// Compares with the last sample that has shown progress.
    func showsProgress(since earlier: ProgressSample) -> Bool {
        remaining == 0 || remaining != earlier.remaining || cursor > earlier.cursor
            || waiting < earlier.waiting
    }
}
