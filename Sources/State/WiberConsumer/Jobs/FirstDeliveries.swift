import WiberBase

/// The times of the first deliveries of some jobs, which the log has with their attempts.
///
/// They are kept beside the open messages and the waiting retries, so that those of other consumers
/// need no more memory (docs/design/sqs.md#queue-features).
struct FirstDeliveries: Sendable {
    /// The approximate memory for one job, in bytes.
    static let entryBytes = 32

    private var times: [UInt64: Timestamp] = [:]

    var memoryBytes: Int { times.count * Self.entryBytes }

    /// The cluster time at which a job was first reserved; zero if that is not recorded.
    subscript(sequence: Sequence) -> Timestamp {
        get { times.isEmpty ? .zero : times[sequence.rawValue] ?? .zero }
        set {
            guard newValue > .zero || !times.isEmpty else { return }
            times[sequence.rawValue] = newValue > .zero ? newValue : nil
            if times.isEmpty { times = [:] }  // This frees the memory.
        }
    }
}
