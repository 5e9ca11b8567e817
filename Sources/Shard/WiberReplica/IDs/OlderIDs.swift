package import WiberBase
import WiberDedup
package import WiberTopic

/// The IDs of one topic that have left memory, and the results of recent lookups among them.
package final class OlderIDs {
    /// The result of a search for a digest.
    package enum Match {
        /// The newest record of the digest, or `nil` if there is none.
        case known(IDRecord?)
        /// The disk must be read first. The topic is marked as dirty afterwards.
        case unknown
    }

    /// Whether the replica is known to have applied the relocations that its gaps need.
    enum Completeness { case unknown, requested, confirmed }

    /// The pages that one job reads, because other reads wait for it.
    private static let readsMax = 512
    /// Twice the size of a batch, so that the answers for one batch are never dropped twice.
    private static let answersMax = 2 * ChunkHeader.countMax

    let slot: GroupSlot
    var files: IDFileSet
    var isLookingUp = false
    var completeness = Completeness.unknown
    /// The results from disk, each valid for the files up to a time.
    private var answers: [Digest128: (record: IDRecord?, through: Timestamp)] = [:]
    private var wanted: [Digest128] = []
    private unowned let store: IDStore

    init(_ files: IDFileSet, _ slot: GroupSlot, _ store: IDStore) {
        self.files = files
        self.slot = slot
        self.store = store
    }

    /// Whether a search would have to wait for work that is already under way.
    package var isBusy: Bool { isLookingUp || !wanted.isEmpty || !files.gaps.isEmpty }

    /// Whether the filters leave it open that a file has a digest.
    package func mayContain(_ digest: Digest128) -> Bool { files.mayContain(digest) }

    /// Searches for a digest, and schedules a read if the filters cannot rule it out.
    package func match(_ digest: Digest128) -> Match {
        guard files.gaps.isEmpty else { return .unknown }
        guard files.mayContain(digest) else { return .known(nil) }
        if let (record, through) = answers[digest],
            files.candidates(for: digest, after: through).isEmpty
        {
            return .known(record)
        }
        guard !isLookingUp, wanted.count < Self.readsMax else { return .unknown }
        if wanted.isEmpty { store.scheduleLookup(self) }
        wanted.append(digest)
        return .unknown
    }

    /// Takes the scheduled reads.
    func takeQueries() -> [(digest: Digest128, files: [IDFile])] {
        defer { wanted = [] }
        guard files.gaps.isEmpty else { return [] }
        if answers.count > Self.answersMax { answers = [:] }
        var (queries, reads): ([(digest: Digest128, files: [IDFile])], Int) = ([], 0)
        for digest in wanted where reads < Self.readsMax {
            let candidates = files.candidates(for: digest, after: answers[digest]?.through ?? .zero)
            queries.append((digest, candidates))
            reads += candidates.count
        }
        return queries
    }

    /// Records that the files up to the time `through` have been searched for a digest.
    func didLookUp(_ digest: Digest128, found: IDRecord?, through: Timestamp) {
        answers[digest] = (found ?? answers[digest]?.record, through)
    }

    /// Frees the results, once the publishes that waited for them have been admitted.
    package func forgetAnswers() { if !answers.isEmpty { answers = [:] } }
}
