public import WiberBase

/// The topics that another one owns: its delay queue, and the dead jobs of a job queue.
extension MetaState {
    /// Returns the existing parts of a topic, whether they are active or not.
    public func parts(of owner: TopicConfiguration) -> [TopicRecord] {
        owner.partNames.compactMap { record(named: TopicName($0, in: owner.account)) }
            .filter { $0.configuration.owner == owner.name }
    }

    /// Returns the settings of the parts that an active job queue still needs.
    public func missingParts(of queue: TopicConfiguration) -> [TopicConfiguration] {
        guard !queue.isInert else { return [] }
        return queue.queueParts.filter {
            record(named: $0.qualifiedName)?.configuration.owner != queue.name
        }
    }

    func activeParts(of owner: TopicConfiguration) -> [TopicRecord] {
        parts(of: owner).filter { !$0.configuration.hasStoredSettings }
    }

    /// The parked or frozen parts of a topic that is in the same state.
    func inertParts(of owner: TopicConfiguration) -> [TopicRecord] {
        guard !owner.isSupervised else { return [] }
        return parts(of: owner).filter {
            $0.configuration.isDormant && $0.configuration.isFrozen == owner.isFrozen
        }
    }

    /// Refuses a new topic that would mix the parts of a job queue with other topics.
    public func refusal(byQueuesOf new: TopicConfiguration) -> String? {
        // A standby replaces the topics one at a time.
        guard !new.hasStoredSettings else { return nil }
        func existing(_ name: ByteString) -> TopicConfiguration? {
            record(named: TopicName(name, in: new.account))?.configuration.intended
        }
        for part in [JobQueue.Part.delayed, .dead] {
            if let text = existing(part.topic(of: new.name))?.refusal(ofOwner: new) { return text }
            let prefix = part.topic(of: "")
            guard new.name.starts(with: prefix),
                let owner = existing(ByteString(bytes: new.name.utf8.dropFirst(prefix.utf8.count))),
                !new.agrees(withOwner: owner)
            else { continue }
            return "Cannot create \(new.name) beside topic \(owner.name), because a job queue owns"
                + " both names. Choose another name."
        }
        return nil
    }

    /// The usable job queue that needs a topic.
    private func queue(needing group: GroupID) -> TopicConfiguration? {
        guard let part = topic(group), !part.isLost, !part.configuration.isProvisional,
            let name = part.configuration.owner,
            let owner = record(named: TopicName(name, in: part.configuration.account)),
            !owner.isLost, !owner.configuration.isProvisional, !owner.configuration.isFrozen,
            owner.configuration.intended.isJobQueue
        else { return nil }
        return owner.configuration
    }

    func refusal(ofDeletingPart group: GroupID) -> String? {
        queue(needing: group).map {
            "The topic is a part of queue \($0.name). Delete the whole queue with `wiber queue rm`."
        }
    }

    func refusal(ofResizingPart group: GroupID, to count: Int) -> String? {
        guard let queue = queue(needing: group), count < queue.replicas else { return nil }
        return "The topic has the replicas of queue \(queue.name). Use `wiber queue edit`."
    }

    static func refusal(
        ofQueue before: TopicConfiguration,
        changedTo topic: TopicConfiguration
    ) -> String? {
        guard before.stream.queue?.part == topic.stream.queue?.part else {
            return "A topic cannot become a job queue, or stop being one. Create a new one instead."
        }
        guard before.stream.queue?.keyToken == topic.stream.queue?.keyToken else {
            return "The key of a queue cannot be changed. Create a new queue instead."
        }
        guard !before.isJobQueue else { return topic.retentionRefusal }
        // The queue's leader adds the subjects of its jobs before it stores a dead one.
        var allowed = before
        allowed.stream.inheritedSubjects = topic.stream.inheritedSubjects
        guard let queue = before.queueName, topic != allowed, !before.isRestoring else {
            return nil
        }
        return "Topic \(topic.name) follows the settings of queue \(queue). Use `wiber queue edit`."
    }
}

extension TopicConfiguration {
    fileprivate func agrees(withOwner owner: TopicConfiguration) -> Bool {
        (owner.isJobQueue ? owner.stream.queue?.keyToken : nil) == stream.queue?.keyToken
    }

    /// Refuses a new topic that would own this one by its name.
    fileprivate func refusal(ofOwner new: TopicConfiguration) -> String? {
        guard agrees(withOwner: new) else {
            return "Cannot create \(new.name) beside topic \(name), because a job queue owns both"
                + " names. Delete that topic, or choose another name."
        }
        // After a forced promotion, which leaves a fork, only a new queue can rescue a part's jobs.
        guard new.isJobQueue, !new.isRestoring, fork == nil else { return nil }
        return "Topic \(name) is a part of an earlier queue \(new.name). Finish the restore of that"
            + " queue with `wiber restore`, or delete the topic with `wiber topic rm`."
    }
}
