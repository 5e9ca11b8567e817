import WiberBase
import WiberTopic

/// The ends of the jobs that have left no remnant, because a disk was full
/// (docs/design/jobs.md#outcomes).
struct UnloggedOutcomes {
    /// A remnant's digest, which counts only in its term, because a later one can undo the removal.
    struct Key: Hashable {
        let group: GroupID
        let term: Term?
        let digest: Digest128
    }

    /// The number of jobs in one generation.
    private static let generationMax = 24_000

    private var newer: [Key: Timestamp] = [:]
    private var older: [Key: Timestamp] = [:]
    private var newerCount = 0

    /// The time of an end, unless too many others have followed it.
    subscript(key: Key) -> Timestamp? { newer[key] ?? older[key] }

    mutating func add(_ job: EndedJob, at time: Timestamp, key: (Digest128) -> Key) {
        if newerCount >= Self.generationMax {
            older = newer
            newer = [:]
            newerCount = 0
        }
        newerCount += 1
        job.forEachDigest { newer[key($0)] = time }
    }
}
