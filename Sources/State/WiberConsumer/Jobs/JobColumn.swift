import WiberBase

/// A value that only some jobs have, and that the log states with their attempts.
///
/// It is kept beside the open messages and the waiting retries, so that those of other jobs and
/// consumers need no more memory.
struct JobColumn<Value: Equatable & Sendable>: Sendable {
    /// The approximate memory for one job, in bytes.
    static var entryBytes: Int { 32 }

    private let absent: Value
    private var values: [UInt64: Value] = [:]

    fileprivate init(absent: Value) { self.absent = absent }

    var isEmpty: Bool { values.isEmpty }
    var memoryBytes: Int { values.count * Self.entryBytes }

    subscript(sequence: Sequence) -> Value {
        get { values.isEmpty ? absent : values[sequence.rawValue] ?? absent }
        set {
            guard newValue != absent || !values.isEmpty else { return }
            values[sequence.rawValue] = newValue == absent ? nil : newValue
            if values.isEmpty { values = [:] }  // This frees the memory.
        }
    }
}

/// The cluster times at which jobs were first reserved; zero where that is not recorded
/// (docs/design/sqs.md#queue-features).
typealias FirstDeliveries = JobColumn<Timestamp>

extension JobColumn<Timestamp> {
    init() { self.init(absent: .zero) }
}

/// The jobs' own limits of attempts; 0 where the queue's limit applies
/// (docs/design/consumers.md#limits-of-single-jobs).
typealias AttemptLimits = JobColumn<UInt16>

extension JobColumn<UInt16> {
    init() { self.init(absent: 0) }
}
