import WiberBase
import WiberIndexFiles
import WiberTopic

/// The index files that are attached to one replica, with the reads and writes under way.
final class TopicFiles: StoredRows {
    /// A file, and what memory knows about it.
    final class Part {
        let file: IndexFile
        /// `nil` unless the filter is in memory.
        var filter: IndexFilter?
        /// Whether a pass is copying the file.
        var isBusy = false
        /// Whether the file may have the subject of an erased message.
        var hasErased = false
        /// The number of messages in the file, which may have several rows each.
        var messageCount: UInt64
        var isHalfDead = false

        init(_ file: IndexFile) {
            self.file = file
            messageCount = UInt64(file.rowCount)
        }
    }

    let slot: GroupSlot
    let group: Group
    let seed: UInt64
    private(set) var set: IndexFileSet
    /// One part for each file of ``set``, in the same order.
    private(set) var parts: [Part]
    /// The files that are being written.
    var outputs: [IndexFile] = []
    var isSpilling = false
    var isRebuilding = false
    var reads = IndexReads.Waiting()
    /// Whether a lookup has needed the filters since the last review.
    var wasProbed = false
    var probedAt: Instant?
    var reviewAt = Instant.zero
    private unowned let reader: IndexReads

    init(_ set: IndexFileSet, _ slot: GroupSlot, _ group: Group, seed: UInt64, _ reader: IndexReads)
    {
        self.set = set
        self.slot = slot
        self.group = group
        self.seed = set.files.last?.seed ?? seed
        self.reader = reader
        parts = set.files.map(Part.init)
        // A job has up to three rows, so its file would look mostly dead after each start.
        if let jobs = JobReader(group.configuration) {
            for part in parts { part.messageCount /= jobs.queue.keyToken == 0 ? 2 : 3 }
        }
    }

    /// Whether the topic still uses these files.
    var isAttached: Bool {
        // Reading through `inout` avoids a copy of the whole state.
        func uses(_ topic: inout TopicState) -> Bool { topic.storedRows === self }
        return uses(&group.topic)
    }

    func part(at path: String) -> Part? { parts.first { $0.file.path == path } }

    /// Changes the set, and returns the parts that have left it.
    func change(_ body: (inout IndexFileSet) -> Void) -> [Part] {
        body(&set)
        let before = parts
        var unused = Dictionary(before.map { ($0.file.path, $0) }) { first, _ in first }
        parts = set.files.map { unused.removeValue(forKey: $0.path) ?? Part($0) }
        return before.filter { unused[$0.file.path] != nil }
    }

    func mayContain(_ subject: UnsafeRawBufferPointer) -> Bool {
        wasProbed = true
        var isFound = !set.gaps.isEmpty
        if Mutant.indexGapIsEmpty.isOn { isFound = false }
        let probe = IndexFilter.Probe(subject, seed: seed)
        // Without an early exit, the processor waits for all filters' cache lines at once.
        for part in parts where part.filter?.mayContain(probe) != false { isFound = true }
        return isFound
    }

    func start(_ read: IndexRead) { reader.add(read, to: self) }
}
