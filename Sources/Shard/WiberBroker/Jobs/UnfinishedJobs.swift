package import WiberBase
import WiberConsumer
import WiberReplica
import WiberTopic

/// Finds the unfinished job that has an ID, as its queue's leader (docs/design/jobs.md#unique-ids).
///
/// The answer covers the uncommitted log, so a reply that depends on it must wait for the commit.
package struct UnfinishedJobs {
    /// The state of an ID.
    package enum Holder: Equatable {
        /// No unfinished job has the ID.
        case free
        /// The job with this sequence is delayed, waiting, running or retrying.
        case job(Sequence)
        /// The index or the consumer's state is still loading.
        case unknown
    }

    private let groups: GroupTable
    private let topics: TopicWriter
    private let consumerLog: ConsumerLog

    init(_ lower: BrokerDependencies, _ consumerLog: ConsumerLog) {
        groups = lower.replicas.groups
        topics = lower.topics
        self.consumerLog = consumerLog
    }

    // MARK: Publishes

    /// Loads the IDs of a run, except for those inside its batch envelopes.
    ///
    /// - Returns: `false` if the run must wait. The topic is then marked as dirty later.
    func load(
        _ run: PublishRun,
        _ reader: JobReader,
        for purpose: SubjectLoader.Purpose,
        _ slot: GroupSlot
    ) -> Bool {
        guard run.publishes.contains(where: { $0.jobID != nil }) else { return true }
        guard isCurrent(slot) else {
            groups.retryLater(slot)
            return false
        }
        guard !reader.queue.usesUUIDs, let loader = groups.withTopic(slot, { $0.subjectLoader })
        else { return true }
        var isLoaded = true
        for publish in run.publishes {
            // A longer ID is refused, and must not take the memory of the index.
            guard let id = publish.jobID, id.count <= JobIdentity.idLengthMax else { continue }
            reader.withIndexName(of: publish.body, id: id) { name in
                let isReady = topics.update(slot) {
                    loader.load(name, .newest, for: purpose, in: &$0)
                }
                isLoaded = isLoaded && isReady
            }
        }
        return isLoaded
    }

    /// Returns the state of a valid publish's ID, after ``load(_:_:for:_:)``.
    func holder(of publish: PublishRun.Publish, _ reader: JobReader, _ slot: GroupSlot) -> Holder {
        guard !reader.queue.usesUUIDs, let id = publish.jobID else { return .free }
        var found = Holder.unknown
        reader.withIndexName(of: publish.body, id: id) { found = holder(named: $0, slot) }
        return found
    }

    /// Returns the time up to which a purge has freed all IDs, or `nil` if that is still loading.
    func idsFreedThrough(_ slot: GroupSlot) -> Timestamp? {
        knowsDeaths(slot) ? FreedIDsMark.time(in: consumerLog.appendedPositions(slot)) : nil
    }

    // MARK: Stored jobs

    /// Returns the state of an ID, and starts to load it if that is unknown.
    package func holder(of job: JobIdentity, _ slot: GroupSlot) -> Holder {
        guard !job.isGenerated else { return .free }
        guard isCurrent(slot), load(job, for: .ownMessage, slot) else { return .unknown }
        defer { topics[slot].releaseSubjects(of: .ownMessage, count: 1) }
        return job.indexName.withUnsafeBytes { holder(named: $0, slot) }
    }

    /// Starts to load IDs that are about to be asked for, so that they share their disk reads.
    package func prefetch(_ jobs: some Collection<JobIdentity>, _ slot: GroupSlot) {
        for job in jobs where !job.isGenerated { _ = load(job, for: .prefetch, slot) }
    }

    private func load(
        _ job: JobIdentity,
        for purpose: SubjectLoader.Purpose,
        _ slot: GroupSlot
    ) -> Bool {
        guard let loader = groups.withTopic(slot, { $0.subjectLoader }) else { return true }
        return job.indexName.withUnsafeBytes { name in
            topics.update(slot) { loader.load(name, .newest, for: purpose, in: &$0) }
        }
    }

    // MARK: Deciding

    private func isCurrent(_ slot: GroupSlot) -> Bool {
        topics[slot].prepareIndex() && knowsDeaths(slot)
    }

    /// Whether this leader has applied all deaths that an earlier one has confirmed.
    private func knowsDeaths(_ slot: GroupSlot) -> Bool {
        groups[slot].isTermCommitted && consumerLog.isCurrent(slot)
    }

    private func holder(named name: UnsafeRawBufferPointer, _ slot: GroupSlot) -> Holder {
        let found = groups.withTopic(slot) { topic -> Holder in
            do throws(AdmissionRefusal) {
                return try JobRows.newest(named: name, in: topic).map(Holder.job) ?? .free
            } catch {
                return .unknown
            }
        }
        guard case .job(let sequence) = found else { return found }
        guard knowsDeaths(slot), let consumers = consumerLog.consumers(slot) else {
            return .unknown
        }
        // A death is final and is confirmed once it is committed. The dead form follows later.
        return consumers[JobQueue.consumerName]?.progress.job(sequence).phase == .dead
            ? .free : found
    }
}

extension PublishRun.Publish {
    /// The value of `Wiber-Unique-Id` or `Wiber-Replace-Id`, which may be empty.
    var uniqueID: UnsafeRawBufferPointer? {
        guard options.hasWiberHeader, let headers = body.headers else { return nil }
        return NATSHeaders.valueOrEmpty(of: .replaceID, in: headers)
            ?? NATSHeaders.valueOrEmpty(of: .uniqueID, in: headers)
    }

    /// The header that has the ``uniqueID``.
    var uniqueHeader: Header { options.has(.replaceID) ? .replaceID : .uniqueID }

    /// The ID that the publisher has chosen for the job, if any.
    var jobID: UnsafeRawBufferPointer? { body.isBatch ? nil : uniqueID ?? body.id }
}
