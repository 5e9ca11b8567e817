public import WiberBase

/// The rule for the edits of topics, buckets and queues that need a confirmation.
extension TopicConfiguration {
    /// Returns a phrase such as "delete the messages", if the new settings can delete stored data.
    ///
    /// An empty topic is no exception, because a node's count of messages can be stale.
    public func deletion(byChangeTo new: TopicConfiguration) -> String? {
        if stream.retentionPolicy == .limits, new.stream.retentionPolicy == .interest {
            return "permanently delete all messages of topic \(name) that no consumer needs"
        }
        if let old = stream.queue, let queue = new.stream.queue {
            if old.shrinks(.deadMaxAge, to: queue) {
                return "permanently delete the dead jobs of queue \(name) that exceed dead_max_age"
            }
            if old.shrinks(.expireAfter, to: queue) {
                return "make the jobs of queue \(name) dead that have waited beyond expire_after"
            }
        }
        let lowered = TopicSetting.all.first {
            $0.shrinks(from: self[$0], to: new[$0]) && new.deletesData(beyond: $0)
        }
        guard let path = lowered?.path else { return nil }
        if path == "delete_after_idle" { return "permanently delete topic \(name) once it is idle" }
        guard let bucket = TopicKind.bucket(of: name) else {
            return "permanently delete the messages of topic \(name) beyond the new \(path), now or"
                + " later"
        }
        return
            "delete the entries of bucket \(bucket.name) that exceed the new limits, now or later"
    }

    /// Whether a topic with these settings deletes more if `setting` has shrunk.
    private func deletesData(beyond setting: TopicSetting) -> Bool {
        switch setting.path {
        case "retention.policy": false
        case "delete_after_idle": true
        // It only applies to new messages, but those of a bucket are its current values.
        case "default_ttl": TopicKind.bucket(of: name) != nil
        // The end of a hold deletes only the messages that another rule has given up.
        case "keep_from":
            retention != Retention() || stream.retentionPolicy != .limits || allowsTimeToLive
                || timeToLiveDefault != nil || allowsRollup
        case _: setting.group == .retention
        }
    }
}

extension JobQueue {
    /// Whether a queue gives up its jobs sooner with the value that `new` has for a setting.
    public func shrinks(_ setting: Setting, to new: JobQueue) -> Bool {
        func isShorter(_ span: KeyPath<JobQueue, UInt64>) -> Bool {
            let (before, after) = (self[keyPath: span], new[keyPath: span])
            return after > 0 && (before == 0 || after < before)
        }
        return setting == .deadMaxAge && isShorter(\.deadMaxAge)
            || setting == .expireAfter && isShorter(\.expireAfter)
    }
}
