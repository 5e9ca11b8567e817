public import WiberBase
import WiberSubject

/// A stored job that a remnant with its outcome is about to replace
/// (docs/design/jobs.md#job-identity).
public struct EndedJob: Sendable {
    /// The number of jobs whose removals and remnants are certain to fit one chunk.
    public static let countMax = ChunkHeader.countMax / 2
    /// The size of the results in one chunk, in bytes.
    public static let resultBytesMax = ChunkHeader.bodiesTarget / 2

    /// The job's sequence in its topic.
    public let sequence: Sequence
    /// The size of the job's encoded body, in bytes.
    public let length: UInt32
    /// The way in which the job has ended.
    public let outcome: JobOutcome
    /// The digest of the job's remnant.
    public let digest: Digest128
    /// The facts that the remnant's timestamp has.
    public var summary = JobSummary()
    /// The message that is stored in place of the remnant; `nil` also if the result is dropped.
    public var result: JobResult?

    /// Describes the end of the message at `sequence`, whose encoded body has `length` bytes.
    ///
    /// `digest` is that of the job's identity with `outcome`.
    public init(_ digest: Digest128, sequence: Sequence, length: Int, outcome: JobOutcome) {
        self.digest = digest
        self.sequence = sequence
        self.length = UInt32(clamping: length)
        self.outcome = outcome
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

    /// Fills the open chunk with the removal of each live job, and its remnant or result.
    ///
    /// The same chunk removes the remnants, so that no reader ever sees one.
    ///
    /// - Precondition: The open chunk is empty. There are at most ``countMax`` jobs, whose results
    ///   have at most ``resultBytesMax``.
    public static func replace(
        _ jobs: ArraySlice<EndedJob>,
        in topic: inout TopicState,
        wall: Timestamp
    ) {
        invariant(topic.isBuilderEmpty, "remnants beside open messages")
        invariant(jobs.count <= countMax, "\(jobs.count) remnants in one chunk")
        var remnants: [MessageIndex.Row] = []
        remnants.reserveCapacity(jobs.count)
        for ended in jobs where ended.result == nil && topic.isLive(ended.sequence) {
            let row = ended.digest.withRemnant { ended.replace(with: $0, in: &topic, wall: wall) }
            if let row { remnants.append(row) }
        }
        for ended in jobs where ended.result != nil && topic.isLive(ended.sequence) {
            _ = ended.result?.withBody { ended.replace(with: $0, in: &topic, wall: wall) }
        }
        // In this order, all remnants share one range of removals.
        for row in remnants { topic.removals.addRolledUp(row) }
        topic.subjects.index?.goneFromWithin()
    }

    private func replace(
        with body: MessageBody,
        in topic: inout TopicState,
        wall: Timestamp
    ) -> MessageIndex.Row? {
        var conditions = PublishConditions()
        conditions.isExempt = true
        topic.removals.addRolledUp(.init(sequence: sequence, length: length))
        let time = summary.timestamp(from: topic.openChunk.nextTime(at: wall))
        let admission = topic.admit(body, digest: digest, wall: time, conditions: conditions)
        guard case .accepted(let new, _) = admission else { return nil }
        return MessageIndex.Row(sequence: new, length: UInt32(body.encodedLength))
    }
}
