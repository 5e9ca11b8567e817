/// The settings that make a topic a job queue (decision 123).
public struct JobQueue: Equatable, Sendable {
    /// The name of a queue's only consumer.
    public static let consumerName: ByteString = "workers"
    /// The metadata key of an ordinary topic that was a part of a queue in an old backup.
    ///
    /// Commit c7260db3 has written such backups. The value is `jobs`, `delayed` or `dead`.
    public static let formerPartKey: ByteString = "former_queue_part"

    /// The token of a job's subject that is its key, counted from 1; 0 for no key.
    public var keyToken: UInt8
    /// The time for which dead jobs are kept, in nanoseconds; 0 for no limit.
    public var deadMaxAge: UInt64 = 30 * 86_400 * 1_000_000_000
    /// The time from a job's first due time to its ``JobDeadline``, in nanoseconds; 0 for none.
    public var expireAfter: UInt64 = 0

    /// Creates the settings of a queue.
    public init(keyToken: UInt8 = 0) { self.keyToken = keyToken }

    /// The key as people write it: `subject:N`, or `none`.
    public var keyText: String { keyToken == 0 ? "none" : "subject:\(keyToken)" }

    /// Returns disjoint patterns for the subjects to which the jobs of a valid key are published.
    ///
    /// For an empty key, they match all subjects.
    public func filters(forKey key: some Collection<UInt8>) -> [[UInt8]] {
        guard keyToken > 0, !key.isEmpty else { return [Array(">".utf8)] }
        let last = Array(String(repeating: "*.", count: Int(keyToken) - 1).utf8) + Array(key)
        return [last, last + Array(".>".utf8)]
    }
}
