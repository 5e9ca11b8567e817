import WiberBase
import WiberLog

/// The chunks with messages that one disk read has returned, or else their places.
final class Extent {
    let group: GroupID
    let sequences: Range<Sequence>
    let byteCount: Int
    private(set) var places: MessagePlaces?
    private let chunks: [Chunk]
    /// The cursor at the first message, if the only chunk may lack bodies outside ``sequences``.
    private let excerpt: MessageCursor?
    /// How long the extent is kept without being used.
    fileprivate let lifetime: Instant.Span
    fileprivate var lastUsed: Instant
    /// Whether the extent was used since the search for one to evict last passed it.
    fileprivate var isUsed = true
    var hasReadAhead = false
    /// Whether the extent was read for a later message, and has not been used since.
    var isEarly: Bool = false

    init(_ group: GroupID, _ places: MessagePlaces, now: Instant) {
        self.group = group
        self.places = places
        (chunks, excerpt) = ([], nil)
        (sequences, byteCount) = (places.sequences, places.byteCount + 256)
        (lifetime, lastUsed) = (.seconds(10), now)
    }

    init?(_ group: GroupID, _ read: [Chunk], isPage: Bool, now: Instant) {
        chunks = read.filter { $0.header.count > 0 }
        guard let first = chunks.first, let last = chunks.last else { return nil }
        self.group = group
        let isExcerpt = isPage && chunks.count == 1 && first.header.erasedCount > 0
        excerpt = isExcerpt ? MessageCursor(excerpt: first) : nil
        sequences = excerpt?.sequences ?? first.header.baseSequence..<last.header.nextSequence
        byteCount = chunks.reduce(0) { $0 + $1.bytes.count + 160 }
        // A reader that goes in order does not come back, but the reader of a key does.
        lifetime = .seconds(isPage ? 10 : 1)
        lastUsed = now
        if sequences.isEmpty { return nil }
    }

    /// Keeps the first `byteLimit` bytes of a page from one message on, for a key's next turns.
    init?(_ page: Extent, from first: Sequence, byteLimit: Int) {
        guard let cursor = page.cursor(containing: first) else { return nil }
        var space = byteLimit
        let whole = page.chunks.drop { $0.header.nextSequence <= first }.prefix { chunk in
            space -= chunk.bytes.count
            return space >= 0
        }
        if page.excerpt == nil, let last = whole.last {
            chunks = Array(whole)
            excerpt = nil
            sequences = cursor.sequences.lowerBound..<last.header.nextSequence
            byteCount = chunks.reduce(0) { $0 + $1.bytes.count + 160 }
        } else {
            let part = cursor.part(from: first, byteLimit: byteLimit)
            chunks = []
            excerpt = part
            sequences = part.sequences
            byteCount = part.byteCount + 256
        }
        group = page.group
        // One round over thousands of keys can take long.
        lifetime = .seconds(120)
        lastUsed = page.lastUsed
    }

    /// Returns a cursor for the chunk with a sequence, which is not positioned yet.
    func cursor(containing sequence: Sequence) -> MessageCursor? {
        guard sequences.contains(sequence) else { return nil }
        return excerpt ?? chunk(containing: sequence).map { MessageCursor($0) }
    }

    /// Returns the chunk with a sequence, unless the extent has only a part of it.
    func chunk(containing sequence: Sequence) -> Chunk? {
        guard excerpt == nil, !chunks.isEmpty, sequences.contains(sequence) else { return nil }
        var (low, high) = (0, chunks.count - 1)
        while low < high {
            let middle = (low + high) / 2
            if chunks[middle].header.nextSequence <= sequence {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return chunks[low].header.baseSequence <= sequence ? chunks[low] : nil
    }
}

/// A limited set of extents, which finds the one with a sequence in logarithmic time.
struct ExtentTable {
    private static let countMax = 32_768

    private struct Entry {
        let group: GroupID
        let start: Sequence
        let extent: Extent
    }

    let bytesMax: Int
    /// Sorted by group and start, and also by end because no extent lies within another.
    private var entries: [Entry] = []
    /// The position at which the search for an extent to evict continues.
    private var hand = 0
    private(set) var byteCount = 0
    /// The part of ``byteCount`` in extents that are early.
    private(set) var earlyByteCount: Int = 0

    init(bytesMax: Int) { self.bytesMax = bytesMax }

    var isEmpty: Bool { entries.isEmpty }

    /// Returns the extent that covers a sequence.
    func find(_ group: GroupID, _ sequence: Sequence) -> Extent? {
        let position = position(after: sequence, of: group) - 1
        guard position >= 0, entries[position].group == group else { return nil }
        let extent = entries[position].extent
        return sequence < extent.sequences.upperBound ? extent : nil
    }

    /// Returns the extent that covers a sequence, which then counts as used.
    mutating func use(_ group: GroupID, _ sequence: Sequence, now: Instant) -> Extent? {
        guard let extent = find(group, sequence) else { return nil }
        if extent.isEarly { earlyByteCount -= extent.byteCount }
        (extent.lastUsed, extent.isUsed, extent.isEarly) = (now, true, false)
        return extent
    }

    /// Adds an extent in place of those that it overlaps entirely, or that overlap it entirely.
    ///
    /// The table leaves `reserved` bytes of its limit free.
    mutating func insert(_ extent: Extent, reserved: Int = 0) {
        let (group, new) = (extent.group, extent.sequences)
        var position = position(after: new.lowerBound, of: group) - 1
        while position >= 0, entries[position].group == group,
            case let old = entries[position].extent.sequences,
            old.lowerBound == new.lowerBound || old.upperBound >= new.upperBound
        {
            remove(at: position)
            position -= 1
        }
        position += 1
        while position < entries.count, entries[position].group == group,
            entries[position].extent.sequences.upperBound <= new.upperBound
        {
            remove(at: position)
        }
        while !isEmpty,
            byteCount + extent.byteCount > bytesMax - reserved || entries.count >= Self.countMax
        {
            evict()
        }
        entries.insert(
            Entry(group: group, start: new.lowerBound, extent: extent),
            at: self.position(after: new.lowerBound, of: group)
        )
        byteCount += extent.byteCount
        if extent.isEarly { earlyByteCount += extent.byteCount }
    }

    mutating func removeAll(of group: GroupID) { removeAll { $0.group == group } }

    mutating func removeUnused(now: Instant) { removeAll { $0.lastUsed + $0.lifetime <= now } }

    /// Removes the next extent that has not been used for one round over all of them.
    private mutating func evict() {
        while true {
            hand = (hand + 1) % entries.count
            guard entries[hand].extent.isUsed else { return remove(at: hand) }
            entries[hand].extent.isUsed = false
        }
    }

    private mutating func remove(at position: Int) { subtract(entries.remove(at: position).extent) }

    private mutating func subtract(_ extent: Extent) {
        byteCount -= extent.byteCount
        if extent.isEarly { earlyByteCount -= extent.byteCount }
    }

    private mutating func removeAll(where isRemoved: (Extent) -> Bool) {
        for entry in entries where isRemoved(entry.extent) { subtract(entry.extent) }
        entries.removeAll { isRemoved($0.extent) }
    }

    /// The position of the first extent that starts after `sequence`, or belongs to a later group.
    private func position(after sequence: Sequence, of group: GroupID) -> Int {
        var (low, high) = (0, entries.count)
        while low < high {
            let middle = (low + high) / 2
            if (entries[middle].group, entries[middle].start) <= (group, sequence) {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return low
    }

    // MARK: Invariants

    var checkSize: Int { entries.count }

    /// Checks the size, the limit, and the order on which a lookup depends.
    func checkConsistency() {
        let bytes = entries.reduce(0) { $0 + $1.extent.byteCount }
        checkCount("bytes of extents", kept: byteCount, found: bytes)
        let early: Int = entries.reduce(0) { $0 + ($1.extent.isEarly ? $1.extent.byteCount : 0) }
        checkCount("bytes of early extents", kept: earlyByteCount, found: early)
        // A single large message may exceed the limit.
        invariant(bytes <= bytesMax || entries.count == 1, "\(bytes) of \(bytesMax) bytes cached")
        for (earlier, later) in zip(entries, entries.dropFirst()) {
            let (first, second) = (earlier.extent.sequences, later.extent.sequences)
            let isBefore = earlier.start < later.start && first.upperBound < second.upperBound
            invariant(
                earlier.group == later.group ? isBefore : earlier.group < later.group,
                "extent \(first) of \(earlier.group) precedes \(second) of \(later.group)"
            )
        }
    }
}
