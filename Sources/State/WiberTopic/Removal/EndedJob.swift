public import WiberBase
import WiberSubject

/// A stored job that a remnant with its outcome is about to replace (decision 125).
public struct EndedJob: Sendable {
    /// The number of jobs whose removals and remnants are certain to fit one chunk.
    public static let countMax = ChunkHeader.countMax / 2

    /// The job's sequence in its topic.
    public let sequence: Sequence
    /// The size of the job's encoded body, in bytes.
    public let length: UInt32
    /// The way in which the job has ended.
    public let outcome: JobOutcome
    /// The digest of the job's remnant.
    public let digest: Digest128

    /// Describes the end of the message at `sequence`, whose encoded body has `length` bytes.
    ///
    /// `digest` is that of the job's identity with `outcome`.
    public init(_ digest: Digest128, sequence: Sequence, length: Int, outcome: JobOutcome) {
        self.digest = digest
        self.sequence = sequence
        self.length = UInt32(clamping: length)
        self.outcome = outcome
    }

    /// Fills the open chunk with the removal and the remnant of each job that still exists.
    ///
    /// The same chunk removes the remnants, so that no reader ever sees one.
    ///
    /// - Precondition: The open chunk is empty, and there are at most ``countMax`` jobs.
    public static func replace(
        _ jobs: ArraySlice<EndedJob>,
        in topic: inout TopicState,
        wall: Timestamp
    ) {
        invariant(topic.isBuilderEmpty, "remnants beside open messages")
        invariant(jobs.count <= countMax, "\(jobs.count) remnants in one chunk")
        var conditions = PublishConditions()
        conditions.isExempt = true
        var remnants: [MessageIndex.Row] = []
        remnants.reserveCapacity(jobs.count)
        for ended in jobs where topic.isLive(ended.sequence) {
            let digest = ended.digest
            topic.removals.addRolledUp(.init(sequence: ended.sequence, length: ended.length))
            digest.withRemnant { body in
                let result = topic.admit(body, digest: digest, wall: wall, conditions: conditions)
                guard case .accepted(let sequence, _) = result else { return }
                remnants.append(.init(sequence: sequence, length: UInt32(body.encodedLength)))
            }
        }
        // In this order, all remnants share one range of removals.
        for row in remnants { topic.removals.addRolledUp(row) }
        topic.subjects.index?.goneFromWithin()
    }
}
