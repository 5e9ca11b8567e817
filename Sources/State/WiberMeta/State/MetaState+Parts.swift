public import WiberBase

/// The only topic that another one can own, which is its delay queue.
extension MetaState {
    /// Returns the existing parts of a topic, whether they are active or not.
    public func parts(of owner: TopicConfiguration) -> [TopicRecord] {
        let name = TopicName(DelayQueue.name(for: owner.name), in: owner.account)
        guard let part = record(named: name), part.configuration.owner == owner.name else {
            return []
        }
        return [part]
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

    /// Refuses a new topic that would give a job queue a delay queue, whose messages are no jobs.
    public func refusal(byQueuesOf new: TopicConfiguration) -> String? {
        // A standby replaces the topics one at a time.
        guard !new.hasStoredSettings else { return nil }
        if new.isJobQueue, let part = parts(of: new).first?.configuration.name {
            return "Topic \(part) has the delayed messages of an earlier topic \(new.name). Delete"
                + " it with `wiber topic rm`, or choose another name."
        }
        guard let name = new.delayTarget,
            record(named: TopicName(name, in: new.account))?.configuration.intended.isJobQueue
                == true
        else { return nil }
        return "Queue \(name) stores its delayed jobs itself, so it cannot have a delay queue."
    }

    static func refusal(
        ofQueue before: TopicConfiguration,
        changedTo topic: TopicConfiguration
    ) -> String? {
        guard before.isJobQueue == topic.isJobQueue else {
            return "A topic cannot become a job queue, or stop being one. Create a new one instead."
        }
        if let new = topic.stream.queue, let text = before.stream.queue?.refusal(ofChangeTo: new) {
            return text
        }
        return before.isJobQueue ? topic.retentionRefusal : nil
    }
}
