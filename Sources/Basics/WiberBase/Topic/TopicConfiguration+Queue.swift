/// The topics of a job queue (decision 123).
extension TopicConfiguration {
    /// Whether this is the active topic that has a job queue's name.
    public var isJobQueue: Bool { stream.queue?.part == .jobs }

    /// The name of the job queue that this active topic is any part of.
    public var queueName: ByteString? {
        guard let prefix = stream.queue?.part.topic(of: ""), name.starts(with: prefix) else {
            return nil
        }
        return ByteString(bytes: name.utf8.dropFirst(prefix.utf8.count))
    }

    /// The other topic of the same job queue that accepts new jobs, if this one does.
    public var queueTwin: TopicName? {
        guard let part = stream.queue?.part, part != .dead, let queueName else { return nil }
        return TopicName(part == .jobs ? DelayQueue.name(for: name) : queueName, in: account)
    }

    /// The names that the topics have which this one owns, whether or not they exist.
    public var partNames: [ByteString] {
        let parts: [JobQueue.Part] = intended.isJobQueue ? [.delayed, .dead] : [.delayed]
        return parts.map { $0.topic(of: name) }
    }

    /// The settings of a job queue's two other topics; empty for any other topic.
    public var queueParts: [TopicConfiguration] {
        guard isJobQueue else { return [] }
        var dead = TopicConfiguration(name: JobQueue.Part.dead.topic(of: name), replicas: replicas)
        dead.description = "Dead jobs of queue \(name)."
        dead.account = account
        dead.subjects = []
        dead.stream.overhead = stream.overhead
        dead.stream.storesSubjects = true
        dead.follow(self)
        return [DelayQueue.configuration(for: self), dead]
    }

    /// Copies the settings in which a topic follows its owner, except for the number of replicas.
    public mutating func follow(_ owner: TopicConfiguration) {
        placement = owner.placement
        compression = owner.compression
        replicaGoal = owner.replicaGoal
        dedupWindow = owner.dedupWindow
        guard var queue = owner.stream.queue else { return }
        queue.part = stream.isDelayQueue ? .delayed : .dead
        stream.queue = queue
        guard queue.part == .dead else { return }
        retention.maxAge = queue.deadMaxAge == 0 ? nil : queue.deadMaxAge
    }

    /// The reason why a topic of a job queue cannot have these settings, or `nil`.
    var queueRefusal: String? {
        guard let queue = stream.queue else { return nil }
        guard queueName?.isEmpty == false, stream.isDelayQueue == (queue.part == .delayed),
            isJobQueue || subjects.isEmpty && stream.copying == Copying()
        else { return "Topic \(name) is not a valid part of a job queue." }
        guard isJobQueue else { return nil }
        guard partNames.allSatisfy({ Self.isValidName($0.utf8) }), TopicKind(name: name) == .plain,
            !name.starts(with: "$"), !name.starts(with: DelayQueue.namePrefix),
            !name.starts(with: JobQueue.deadPrefix)
        else {
            return "Invalid queue name: use at most 247 bytes, and do not start with $, KV_, OBJ_,"
                + " DELAYED_ or DEAD_."
        }
        return conflictWithJobs.map { "Queue \(name) cannot have \($0)" }
    }

    private var conflictWithJobs: String? {
        if stream.allowsSchedules { return "the schedules of NATS. Use `wiber schedule add`." }
        if stream.retentionPolicy != .workQueue { return "any retention but work-queue." }
        if retention != Retention() || deleteAfterIdle != nil {
            return "a limit that deletes jobs. Use a quota, which refuses new jobs."
        }
        if allowsTimeToLive || timeToLiveDefault != nil || allowsRollup {
            return "TTLs or rollups, which delete jobs. Use `wiber job cancel`."
        }
        if dedupKey != .id || dedupWindow == 0 {
            return "any deduplication but that by ID, which also remembers how jobs have ended."
        }
        if stream.copying != Copying() || stream.isCounter {
            return
                "a mirror, sources, a transform, republishing or counters. Use a topic for those."
        }
        if stream.isSealed || stream.deniesDelete || stream.deniesPurge {
            return "sealed, deny_delete or deny_purge. Restrict cancels with permissions."
        }
        guard stream.consumerInactiveThreshold > 0 else { return nil }
        return "an inactive threshold, which would delete its consumer."
    }
}
