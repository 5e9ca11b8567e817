import WiberBase
import WiberReplica
import WiberTopic

/// Finds the subjects on which the admission of a message depends, and has them loaded.
///
/// Each method returns `false` if its caller must wait. The topic is then marked as dirty later.
struct PublishSubjects {
    private let groups: GroupTable
    private let topics: TopicWriter
    private let mapper: SubjectMapper
    private let jobs: UnfinishedJobs

    init(_ lower: BrokerDependencies, _ mapper: SubjectMapper, _ jobs: UnfinishedJobs) {
        groups = lower.replicas.groups
        topics = lower.topics
        self.mapper = mapper
        self.jobs = jobs
    }

    /// Returns whether the topic's next run waits for a read of the index files.
    func isRunWaiting(_ slot: GroupSlot) -> Bool { loader(slot)?.isRunWaiting == true }

    /// Returns whether the topic has so many unwritten index rows that its messages must wait.
    func awaitsWrite(_ slot: GroupSlot) -> Bool {
        // While the index is behind the log, new messages add no rows.
        guard groups.withTopic(slot, { $0.awaitsIndexWrite }),
            groups.withTopic(slot, { $0.isIndexComplete })
        else { return false }
        groups.retryLater(slot)
        return true
    }

    /// Loads the subjects and the job IDs of a run, except for those inside its batch envelopes.
    func load(
        _ run: PublishRun,
        _ rules: PublishRules,
        for purpose: SubjectLoader.Purpose,
        _ slot: GroupSlot
    ) -> Bool {
        var isLoaded = rules.dedup.jobs.map { jobs.load(run, $0, for: purpose, slot) } ?? true
        guard rules.subjectNeed != nil || run.needsIndex, let loader = loader(slot) else {
            return isLoaded
        }
        for publish in run.publishes where !publish.body.isBatch && !publish.isMalformed {
            func load(as subject: UnsafeRawBufferPointer?) -> Bool {
                topics.update(slot) {
                    loader.load(publish, as: subject, rules.subjectNeed, for: purpose, in: &$0)
                }
            }
            let mapped = rules.rewrites ? mapper.subject(of: publish.body, slot) : nil
            let isReady = mapped?.withUnsafeBytes { load(as: $0) } ?? load(as: publish.body.subject)
            isLoaded = isLoaded && isReady
        }
        return isLoaded
    }

    /// Starts the reads for the publishes of an outbox that waits, so that one job serves them all.
    func prefetch(_ outbox: inout RingBuffer<PublishBatch>, _ slot: GroupSlot) {
        guard isRunWaiting(slot), !outbox.isEmpty else { return }
        outbox[0].isClosed = true
        var left = 2 * ChunkHeader.countMax
        for position in 0..<outbox.count {
            let batch = outbox[position]
            guard left > 0 else { return }
            left -= batch.count
            guard !batch.isRequests, batch.prefetchedCount < batch.count else { continue }
            outbox[position].prefetchedCount = batch.count
            batch.bodies.withUnsafeBytes { bytes in
                var (run, seen) = (PublishRun(), 0)
                batch.visitBodies(in: bytes) { body in
                    if seen >= batch.prefetchedCount { run.append(encoded: body) }
                    seen += 1
                }
                _ = load(run, PublishRules(groups[slot].configuration), for: .prefetch, slot)
            }
        }
    }

    /// Loads the final subject of a message that this node writes, where `nil` is the topic's own.
    func load(
        _ subject: UnsafeRawBufferPointer?,
        _ need: SubjectNeed?,
        rollsUp: Bool = false,
        for purpose: SubjectLoader.Purpose = .ownMessage,
        _ slot: GroupSlot
    ) -> Bool {
        guard need != nil || rollsUp, let loader = loader(slot) else { return true }
        return topics.update(slot) {
            loader.load(subject, need, rollsUp: rollsUp, for: purpose, in: &$0)
        }
    }

    private func loader(_ slot: GroupSlot) -> SubjectLoader? {
        groups.withTopic(slot) { $0.subjectLoader }
    }
}

extension SubjectLoader {
    /// Loads what the topic's settings need of a publish's stored subject, and what its headers name.
    fileprivate func load(
        _ publish: PublishRun.Publish,
        as subject: UnsafeRawBufferPointer?,
        _ topicNeed: SubjectNeed?,
        for purpose: Purpose,
        in topic: inout TopicState
    ) -> Bool {
        let (options, headers) = (publish.options, publish.body.headers)
        let named = options.value(of: .lastSubject, in: headers)
        let need = topicNeed ?? (options.has(.lastSubjectSequence) && named == nil ? .newest : nil)
        let rollsUp = options.has(.schedule) || options.rollup(in: headers) == .subject
        var isLoaded = load(subject, need, rollsUp: rollsUp, for: purpose, in: &topic)
        if let named, !load(matching: named, .newest, for: purpose, in: &topic) { isLoaded = false }
        guard options.has(.scheduler),
            let scheduler = NATSHeaders.bytes(of: .scheduler, in: headers)
        else { return isLoaded }
        return scheduler.withUnsafeBytes { load($0, .newest, for: purpose, in: &topic) } && isLoaded
    }

    fileprivate func load(
        _ subject: UnsafeRawBufferPointer?,
        _ need: SubjectNeed?,
        rollsUp: Bool,
        for purpose: Purpose,
        in topic: inout TopicState
    ) -> Bool {
        guard let need = rollsUp ? .rows : need else { return true }
        let isLoaded = load(subject, need, for: purpose, in: &topic)
        guard rollsUp else { return isLoaded }
        return load(matching: subject, .rows, for: purpose, in: &topic) && isLoaded
    }
}
