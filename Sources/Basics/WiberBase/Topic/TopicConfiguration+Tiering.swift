extension TopicConfiguration {
    /// Limits beyond which the oldest messages are kept only in the archive; `nil` means no limit.
    public struct LocalRetention: Equatable, Sendable {
        /// The age from which a segment may leave the disks, in nanoseconds of log time.
        public var maxAge: UInt64?
        /// The total size of a replica's segments above which the oldest may leave, in bytes.
        public var maxBytes: UInt64?

        /// Creates limits, which by default keep all messages on disk.
        public init(maxAge: UInt64? = nil, maxBytes: UInt64? = nil) {
            (self.maxAge, self.maxBytes) = (maxAge, maxBytes)
        }
    }

    /// The part of the archive that a restore has taken over without copying it
    /// (docs/design/backups.md#borrowed-objects).
    public struct BorrowedArchive: Equatable, Sendable {
        /// The maximum number of folders, which grows with each restore of a restored topic.
        public static let foldersMax = 64

        /// The folders that ``ArchiveName/lender`` numbers from 1; the last one was restored.
        public var folders: [String] = []
        /// The sequence before which the messages have never been in the topic's log.
        public var end = Sequence.zero

        /// Creates the value for a topic that borrows nothing.
        public init() {}

        /// Returns the folder of an object of the topic whose own folder is `own`.
        public func folder(of name: ArchiveName, besides own: String) -> String {
            folders.indices.contains(name.lender - 1) ? folders[name.lender - 1] : own
        }
    }

    /// Whether the topic copies its messages to the archive, and keeps only the newest on disk.
    public var isTiered: Bool { localRetention != LocalRetention() }

    /// The reason why the topic cannot be tiered, if it is and another setting forbids that.
    ///
    /// Each deletion from the middle of a topic makes the leader write an object again.
    var tieringRefusal: String? {
        guard isTiered else { return nil }
        let conflicts = [
            (stream.retentionPolicy != .limits, "\(stream.retentionPolicy.name) retention"),
            (retention.maxPerSubject != nil, "a limit per subject, such as a key-value bucket,"),
            (stream.isCounter, "counters"),
            (stream.allowsSchedules || stream.isDelayQueue, "schedules"),
            (allowsRollup, "rollups, such as an object store,"),
            (
                allowsTimeToLive || timeToLiveDefault != nil || stream.deleteMarkerTimeToLive > 0,
                "TTLs for single messages"
            ),
        ]
        guard let (_, setting) = conflicts.first(where: \.0) else { return nil }
        return "A topic with \(setting) cannot be tiered, because it deletes messages in any order."
            + " Remove that setting, or remove local_max_age and local_max_bytes."
    }
}
