public import WiberBase
import WiberSubject

/// A stored job that the remnants with its outcome are about to replace
/// (docs/design/jobs.md#outcomes).
public struct EndedJob: Sendable {
    /// The facts about a queue that decide which remnants a job leaves.
    public struct Rule {
        /// The reader of the queue's jobs.
        public let reader: JobReader
        let digester: Digester
        /// Whether the outcome of a job with a publisher's ID names its job; not at feature level 1.
        let namesJobs: Bool
        /// The times within the window at which a death may have left no event.
        let silentDeaths: Range<Timestamp>
        /// Whether each job outside a workflow leaves a record for the queue's history.
        public var keepsHistory: Bool = false
        /// Whether the runs of schedules leave records.
        public var keepsRuns: Bool = false

        /// Creates the rule of a queue.
        public init(
            _ reader: JobReader,
            _ digester: @escaping Digester,
            namesJobs: Bool,
            silentDeaths: Range<Timestamp>
        ) {
            self.silentDeaths = silentDeaths
            self.reader = reader
            self.digester = digester
            self.namesJobs = namesJobs
        }
    }

    /// The record of a workflow's job in the open chunk.
    public struct StoredRecord {
        /// The position of the job among those that were replaced.
        public let jobIndex: Int
        /// The way in which the job has ended.
        public let end: JobRecord.End
        /// The time of that end.
        public let time: Timestamp
        /// The sequence of the record's message.
        public let sequence: Sequence
        /// The size of its encoded body, in bytes.
        public let length: UInt32
    }

    /// The number of jobs whose removals and remnants are certain to fit one chunk.
    public static let countMax = ChunkHeader.countMax / 4
    /// The size of the results and records in a chunk for several jobs, in bytes.
    public static let resultBytesMax = ChunkHeader.bodiesTarget / 2

    /// The job's sequence in its topic.
    public let sequence: Sequence
    /// The size of the job's encoded body, in bytes.
    public let length: UInt32
    /// The way in which the job has ended.
    public let outcome: JobOutcome
    /// Whether only the job's end can show that an earlier outcome of its ID is outdated.
    public let leavesNoOtherEvent: Bool
    /// The facts that the timestamps of the remnants have.
    public var summary = JobSummary()
    /// The duration of the job's last attempt, in nanoseconds; 0 if it is unknown.
    public var runTime: UInt64 = 0
    /// The message that is stored in place of the last remnant; `nil` also if the result is dropped.
    public var result: JobResult?
    /// The records that the job leaves, of which a workflow's is the first.
    ///
    /// They get the ``summary``, the ``runTime`` and the ``result`` when they are stored.
    public var records: [JobRecord] = []
    /// The digests of the remnants, in the order of their rows.
    private var digests: (death: Digest128?, job: Digest128?, id: Digest128?) = (nil, nil, nil)

    /// Describes the end of a stored job, or returns `nil` if the message is not a job.
    public init?(_ job: Message, outcome: JobOutcome, _ rule: Rule) {
        guard let id = JobReader.id(of: job.body) else { return nil }
        let isShared: Bool = rule.namesJobs && rule.reader.queue.mayReuse(id: id)
        let isDead: Bool = isShared && job.body.jobForm == .dead
        sequence = job.sequence
        length = UInt32(clamping: job.length)
        self.outcome = outcome
        if let place = WorkflowPlace(job.body) {
            // The record answers all requests about the job, so it needs no remnants.
            guard var record = JobRecord(.workflow(place), of: job, outcome, rule.reader) else {
                return nil
            }
            record.origin = job.body.jobOrigin ?? job.sequence
            record.givenID = NATSHeaders.bytes(of: .id, in: job.body.headers) ?? []
            records = [record]
            leavesNoOtherEvent = false
            return
        }
        leavesNoOtherEvent = isShared && !isDead && !Self.isClaimedByPublish(job.body, id: id)
        var found = digests
        rule.reader.withIndexName(of: job.body, id: id) { name in
            func digest(_ event: JobEvent) -> Digest128 {
                event.digest(ofName: name, rule.digester)
            }
            if isShared {
                found.job = digest(.endedJob(outcome, created: job.body.jobCreated ?? job.time))
            }
            if isDead, outcome == .canceled, !rule.silentDeaths.contains(job.time) {
                found.death = digest(.canceledDeadJob(died: job.time))
                found.id = digest(.canceledWhileDead)
            } else {
                found.id = digest(.ended(outcome))
            }
        }
        guard found.id != nil else { return nil }
        digests = found
        if rule.keepsHistory || rule.keepsRuns { describeRecords(of: job, id: id, rule) }
    }

    /// A run has only one remnant, because no other job can have its ID, so its two records fit.
    private mutating func describeRecords(
        of job: Message,
        id: UnsafeRawBufferPointer,
        _ rule: Rule
    ) {
        func add(_ purpose: JobRecord.Purpose) {
            if let record = JobRecord(purpose, of: job, outcome, rule.reader) {
                records.append(record)
            }
        }
        if rule.keepsHistory { add(.history) }
        guard rule.keepsRuns,
            let name = ScheduledRun.schedule(of: job.body, id: id, in: rule.reader.queue),
            JobIdentity.isValid(key: name)  // An imported job can name any schedule.
        else { return }
        add(.run(schedule: ByteString(bytes: name)))
    }

    /// Returns whether a job has its ID since a publish that the deduplication window has.
    private static func isClaimedByPublish(_ job: MessageBody, id: UnsafeRawBufferPointer) -> Bool {
        if let own = job.id { return own.elementsEqual(id) }
        // A job that has moved has its `Nats-Msg-Id` only as a header.
        guard let headers = job.headers else { return false }
        return NATSHeaders.value(of: .redriveCount, in: headers) == nil
            && NATSHeaders.value(of: .id, in: headers)?.elementsEqual(id) == true
    }

    /// Adds the result of the job in `message`, which is `nil` if it is already dropped.
    ///
    /// The ``summary`` must have the attempts by now.
    public mutating func add(
        result value: [UInt8]?,
        releases: UInt64,
        of message: Message,
        _ reader: JobReader
    ) {
        summary.hasResult = true
        guard let value, let job = reader.identity(of: message.body) else { return }
        result = JobResult(value, of: job, created: message.body.jobCreated ?? message.time)
        result?.attempts = summary.attempts ?? 0
        result?.releases = releases
    }

    /// Whether the job is part of a workflow.
    public var isOfWorkflow: Bool { !records.isEmpty && records[0].origin != nil }

    /// Whether the job's end cancels the later steps of its workflow.
    public var cancelsSteps: Bool { isOfWorkflow && records[0].end == .canceled }

    /// An upper bound on the size of the result and the records, in bytes.
    public var keptLengthMax: Int { records.reduce(result?.lengthMax ?? 0) { $0 + $1.lengthMax } }

    /// Drops the result, and the records that no workflow depends on, because space is short.
    public mutating func keepOnlyOutcome() {
        result = nil
        records.removeAll { $0.place == nil }
    }

    /// Lets the workflow of a canceled job go on as if the job were done.
    public mutating func skip() { for index in records.indices { records[index].end = .skipped } }

    /// Returns one of the ``records`` as it is stored for an end at `time`.
    ///
    /// `size` gives the present size of the job's workflow, by which a later leader finds gaps.
    public func record(at index: Int, time: Timestamp, size: (WorkflowPlace) -> UInt64) -> JobRecord
    {
        var record: JobRecord = records[index]
        record.finished = time
        record.runTime = runTime
        record.attempts = summary.attempts ?? 0
        record.releases = result?.releases ?? 0
        record.hasResult = summary.hasResult
        if var place = record.place {
            place.size = max(place.size, size(place))
            record.purpose = .workflow(place)
            record.value = result?.value
        }
        return record
    }

    /// Leaves the outcome and the result of the job's ID to a later job that has had it.
    public mutating func yieldID() {
        guard digests.job != nil else { return }
        digests.id = nil
        result = nil
    }

    /// Calls `visit` with the digest of each remnant.
    public func forEachDigest(_ visit: (Digest128) -> Void) {
        for case let digest? in [digests.death, digests.job, digests.id] { visit(digest) }
    }

    /// Fills the open chunk with the removal of each live job, its remnants and its result.
    ///
    /// The same chunk removes the remnants, so that no reader ever sees one.
    ///
    /// - Precondition: The open chunk is empty. There is one job, or there are at most ``countMax``
    ///   whose results and records have at most ``resultBytesMax``.
    /// - Returns: The records of workflows, which have the sizes that `size` gives.
    @discardableResult
    public static func replace(
        _ jobs: ArraySlice<EndedJob>,
        in topic: inout TopicState,
        wall: Timestamp,
        size: (WorkflowPlace) -> UInt64 = { $0.size }
    ) -> [StoredRecord] {
        invariant(topic.isBuilderEmpty, "remnants beside open messages")
        invariant(jobs.count <= countMax, "\(jobs.count) remnants in one chunk")
        var remnants: [MessageIndex.Row] = []
        var stored: [StoredRecord] = []
        remnants.reserveCapacity(2 * jobs.count)
        var ending: [Int] = []
        for index in jobs.indices where jobs[index].result == nil {
            guard topic.isLive(jobs[index].sequence) else { continue }
            jobs[index].replace(in: &topic, wall: wall, remnants: &remnants)
            if !jobs[index].records.isEmpty { ending.append(index) }
        }
        for index in jobs.indices where jobs[index].result != nil {
            guard topic.isLive(jobs[index].sequence) else { continue }
            jobs[index].replace(in: &topic, wall: wall, remnants: &remnants)
            if !jobs[index].records.isEmpty { ending.append(index) }
        }
        for index in ending {
            let record = jobs[index].addRecords(to: &topic, wall: wall, size: size, jobIndex: index)
            if let record { stored.append(record) }
        }
        // In this order, the remnants of all jobs without results share one range of removals.
        for row in remnants { topic.removals.addRolledUp(row) }
        topic.subjects.index?.goneFromWithin()
        return stored
    }

    /// Stores the job's records, and returns that of its workflow, if it has one.
    private func addRecords(
        to topic: inout TopicState,
        wall: Timestamp,
        size: (WorkflowPlace) -> UInt64,
        jobIndex: Int
    ) -> StoredRecord? {
        var conditions = PublishConditions()
        conditions.isExempt = true
        var stored: StoredRecord?
        for index in records.indices {
            let time: Timestamp = topic.openChunk.nextTime(at: wall)
            let (admission, length): (Admission, Int) = record(at: index, time: time, size: size)
                .withBody {
                    (
                        topic.admit($0, digest: nil, wall: wall, conditions: conditions),
                        $0.encodedLength
                    )
                }
            guard index == 0, isOfWorkflow, case .accepted(let new, _) = admission else { continue }
            stored = StoredRecord(
                jobIndex: jobIndex,
                end: records[0].end,
                time: time,
                sequence: new,
                length: UInt32(length)
            )
        }
        return stored
    }

    private func replace(
        in topic: inout TopicState,
        wall: Timestamp,
        remnants: inout [MessageIndex.Row]
    ) {
        func addRemnant(_ digest: Digest128?) {
            guard let digest,
                let row = digest.withRemnant({ append($0, digest, to: &topic, wall: wall) })
            else { return }
            remnants.append(row)
        }
        topic.removals.addRolledUp(MessageIndex.Row(sequence: sequence, length: length))
        addRemnant(digests.death)
        addRemnant(digests.job)
        guard let result, let digest = digests.id else { return addRemnant(digests.id) }
        _ = result.withBody { append($0, digest, to: &topic, wall: wall) }
    }

    private func append(
        _ body: MessageBody,
        _ digest: Digest128,
        to topic: inout TopicState,
        wall: Timestamp
    ) -> MessageIndex.Row? {
        var conditions = PublishConditions()
        conditions.isExempt = true
        let time = summary.timestamp(from: topic.openChunk.nextTime(at: wall))
        let admission = topic.admit(body, digest: digest, wall: time, conditions: conditions)
        guard case .accepted(let new, _) = admission else { return nil }
        return MessageIndex.Row(sequence: new, length: UInt32(body.encodedLength))
    }
}

extension JobRecord {
    /// Describes the end of a stored job, or returns `nil` if the message is not a job.
    init?(_ purpose: Purpose, of message: Message, _ outcome: JobOutcome, _ reader: JobReader) {
        guard let job = reader.identity(of: message.body) else { return nil }
        self.init(purpose, of: job, end: outcome == .done ? .done : .canceled)
        subject = reader.subject(of: message.body) ?? []
        created = message.body.jobCreated ?? message.time
    }
}
