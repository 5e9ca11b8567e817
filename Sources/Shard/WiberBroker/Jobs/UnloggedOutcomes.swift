import WiberBase
import WiberTopic

/// The ends of the jobs that have left no remnant, because a disk was full
/// (docs/design/jobs.md#job-identity).
struct UnloggedOutcomes {
    /// A remnant's digest, which counts only in its term, because a later one can undo the removal.
    struct Key: Hashable {
        let group: GroupID
        let term: Term?
        let digest: Digest128
    }

    private static let generationMax = 24_000

    private var newer: [Key: Timestamp] = [:]
    private var older: [Key: Timestamp] = [:]

    /// The time of an end, unless too many others have followed it.
    subscript(key: Key) -> Timestamp? { newer[key] ?? older[key] }

    mutating func add(_ key: Key, at time: Timestamp) {
        if newer.count >= Self.generationMax {
            older = newer
            newer = [:]
        }
        newer[key] = time
    }
}
