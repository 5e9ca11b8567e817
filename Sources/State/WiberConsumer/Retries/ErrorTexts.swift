import WiberBase

/// The error of a message's last failed attempt.
public struct LastError: Equatable, Sendable {
    /// The worker's reason, `nak` or `timeout`; empty if it was dropped.
    public let text: String

    /// Whether the consumer has dropped the text to save memory.
    public var isDropped: Bool { text.isEmpty }
}

/// The name of an error, which is 60 bits of the hash of its text.
struct ErrorID: Hashable, Sendable {
    static let absent = ErrorID(rawValue: 0)
    /// The errors whose texts are not stored.
    static let nak = ErrorID(rawValue: 1)
    static let timeout = ErrorID(rawValue: 2)

    let rawValue: UInt64

    var hasStoredText: Bool { rawValue > 2 }
}

extension ErrorID {
    init(text: String) {
        switch text {
        case "", "nak": self = .nak
        case "timeout": self = .timeout
        default: self.init(rawValue: max(3, StableHash.of(text.utf8) >> 4))
        }
    }
}

/// The texts of a consumer's errors, of which equal ones are stored once.
struct ErrorTexts: Sendable {
    struct Entry: Equatable, Sendable {
        let text: String
        /// The time at which a worker first reported the text.
        let since: Timestamp

        var memoryBytes: Int { 96 + text.utf8.count }
    }

    /// The memory beyond which a leader drops the oldest texts, in bytes.
    static let bytesMax = 8 << 20

    private var entries: [ErrorID: Entry] = [:]
    private(set) var memoryBytes = 0

    var count: Int { entries.count }

    /// The stored errors, oldest first.
    var ids: [ErrorID] {
        entries.map { ($0.value.since, $0.key.rawValue) }.sorted(by: <).map {
            ErrorID(rawValue: $1)
        }
    }

    subscript(id: ErrorID) -> LastError? {
        guard id != .absent else { return nil }
        return LastError(
            text: id == .nak ? "nak" : id == .timeout ? "timeout" : entries[id]?.text ?? ""
        )
    }

    func entry(_ id: ErrorID) -> Entry? { entries[id] }

    mutating func set(_ id: ErrorID, to entry: Entry?) {
        memoryBytes += (entry?.memoryBytes ?? 0) - (entries[id]?.memoryBytes ?? 0)
        entries[id] = entry
        if entries.isEmpty { entries = [:] }
    }

    func checkConsistency() {
        let bytes = entries.values.reduce(0) { $0 + $1.memoryBytes }
        checkCount("bytes of errors", kept: memoryBytes, found: bytes)
    }
}

extension ConsumerProgress {
    /// Returns the stored errors that no message has, in a time that follows the messages.
    var unusedErrors: [ErrorID] {
        let all = errors.ids
        var unused = Set(all)
        open.visitAll { unused.remove(open.error(of: $0.sequence)) }
        retryTable.visit(from: .zero) { retry in
            unused.remove(retry.error)
            return !unused.isEmpty
        }
        return all.filter(unused.contains)
    }
}

/// Adds and drops the texts of errors on the leader, and lists the changes for the log.
struct ErrorLog {
    private var changed: Set<ErrorID> = []
    /// The size of the texts after the last search for unused ones, in bytes.
    private var keptBytes = 0

    /// Stores a text, unless memory is short, and returns its name.
    mutating func add(
        _ text: String,
        to progress: inout ConsumerProgress,
        _ host: any DispatchHost
    ) -> ErrorID {
        let id = ErrorID(text: text)
        guard id.hasStoredText, progress.errors.entry(id) == nil else { return id }
        let entry = ErrorTexts.Entry(text: text, since: host.time)
        // A search visits all messages, so the texts must first have grown in proportion.
        let slack = (16 << 10) + progress.unackedCount
        if progress.errors.memoryBytes + entry.memoryBytes
            > min(2 * keptBytes + slack, ErrorTexts.bytesMax)
        {
            prune(&progress)
        }
        guard host.hasSpareMemory || host.hasMemory && progress.errors.memoryBytes < 16 << 10
        else { return id }
        progress.errors.set(id, to: entry)
        changed.insert(id)
        return id
    }

    /// Writes the changed texts, which must precede the runs that name them.
    mutating func writeChanges(
        of progress: inout ConsumerProgress,
        id: UInt64,
        to writer: inout RecordWriter
    ) {
        if progress.errors.memoryBytes > 0, progress.unackedCount == 0 { prune(&progress) }
        guard !changed.isEmpty else { return }
        for error in changed.sorted(by: { $0.rawValue < $1.rawValue }) {
            writer.append(.errorText(id: id, error, progress.errors.entry(error)))
        }
        changed = []
    }

    /// Drops the unused texts, and then the oldest ones until an eighth of the space is free.
    mutating func prune(_ progress: inout ConsumerProgress) {
        let unused = progress.unusedErrors
        for id in unused { progress.errors.set(id, to: nil) }
        changed.formUnion(unused)
        for id in progress.errors.ids
        where progress.errors.memoryBytes > ErrorTexts.bytesMax / 8 * 7 {
            progress.errors.set(id, to: nil)
            changed.insert(id)
        }
        keptBytes = progress.errors.memoryBytes
    }
}
