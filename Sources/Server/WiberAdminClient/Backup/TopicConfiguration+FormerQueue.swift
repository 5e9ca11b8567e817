import WiberBase

/// In a backup of commit c7260db3, a job queue is three topics, which restore as ordinary ones.
extension TopicConfiguration {
    /// Whether the topic had the delayed jobs and the schedules of such a queue.
    var hasFormerDelayedJobs: Bool { formerPart == "delayed" }

    /// The queue whose ready or delayed jobs the topic had; `nil` for any other topic.
    var formerQueue: TopicName? {
        guard hasFormerDelayedJobs, name.starts(with: DelayQueue.namePrefix) else {
            return formerPart == "jobs" ? qualifiedName : nil
        }
        let queue = ByteString(bytes: name.utf8.dropFirst(DelayQueue.namePrefix.utf8.count))
        return TopicName(queue, in: account)
    }

    private var formerPart: ByteString? { intended.stream.metadata[JobQueue.formerPartKey] }
}
