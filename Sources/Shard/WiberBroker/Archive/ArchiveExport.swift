import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
package import WiberTopic

/// Collects the chunks for one object, from memory, from the disk or from older objects.
struct ArchiveExport {
    /// The number of messages at which an object ends, which bounds the gaps in its log entry.
    static let messagesMax = 1 << 18

    /// The first sequence of the object.
    let start: Sequence
    /// The sequences at which the object may end, because it replaces other objects as a whole.
    private let ends: ClosedRange<Sequence>
    private let bytesMax: Int
    /// The approximate size of the object if it has no limit, in bytes.
    private(set) var weight: UInt64 = 0
    /// The sequences of the object that this one replaces, if it adds no messages.
    private(set) var replaced: Range<Sequence>?
    /// The sequence after those that have been read.
    private var next: Sequence
    private(set) var chunks: [Chunk] = []
    private var byteCount = 0
    private var messageCount = 0

    init(from start: Sequence, ends: ClosedRange<Sequence>, bytesMax: Int) {
        (self.start, self.ends, self.bytesMax, next) = (start, ends, bytesMax, start)
    }

    /// The sequences that the object covers, once nothing more is needed.
    var sequences: Range<Sequence> { start..<min(next, ends.upperBound) }

    private var isComplete: Bool {
        next >= ends.upperBound
            || next >= ends.lowerBound
                && (byteCount >= bytesMax || messageCount >= Self.messagesMax)
    }

    /// Returns the message whose chunk ``add(_:)`` needs next, or `nil` if the object is complete.
    mutating func needs(_ topic: TopicState) -> Sequence? {
        if !isComplete { next = topic.firstKept(from: next) }
        return isComplete ? nil : next
    }

    /// Takes the chunks that continue the object, and returns whether there were any.
    mutating func add(_ read: [Chunk]) -> Bool {
        let before = next
        for chunk in read where chunk.header.count > 0 && chunk.header.nextSequence > next {
            guard !isComplete else { break }
            chunks.append(chunk)
            byteCount += chunk.bytes.count
            messageCount += Int(chunk.header.count - chunk.header.erasedCount)
            next = chunk.header.nextSequence
        }
        return next > before
    }
}

extension ArchiveExport {
    /// Plans an object for the messages that are not archived yet.
    ///
    /// If it `merges`, it takes over the newest objects for as long as they are small, and not larger than what
    /// follows them. A quiet topic therefore has few objects, and uploads each message few times.
    init(ofNewMessagesIn topic: TopicState, bytesMax: Int, merges: Bool) {
        let backlog = ArchiveBacklog(topic)
        var (start, weight) = (topic.archiveEnd, backlog.weight)
        var (bytes, messages) = (0, 0)
        for range in topic.archive.reversed() {
            bytes += Int(range.chunkBytes)
            messages += Int(range.messages)
            guard merges, bytes <= bytesMax / 2, messages <= Self.messagesMax / 2,
                range.weight <= weight
            else { break }
            start = max(range.sequences.lowerBound, topic.firstSequence)
            weight += range.weight
        }
        self.init(
            from: start,
            ends: topic.archiveEnd.next...topic.appliedNextSequence,
            bytesMax: bytesMax
        )
        self.weight = weight
    }

    /// Plans an object that replaces the one of `range`.
    init(replacing range: ArchivedRange, in topic: TopicState) {
        let end = range.sequences.upperBound
        self.init(
            from: max(range.sequences.lowerBound, topic.firstSequence),
            ends: end...end,
            bytesMax: 0
        )
        replaced = range.sequences
    }
}

/// The messages of a tiered topic that are not in the archive yet.
package struct ArchiveBacklog {
    /// The number of messages.
    package let messages: UInt64
    /// An estimate of the total size of their bodies, in bytes.
    package let bytes: UInt64

    package init(_ topic: TopicState) {
        messages = topic.liveCount(from: topic.archiveEnd, to: topic.appliedNextSequence)
        // Objects still count their deleted messages, which are taken to be of average size.
        let totals = topic.archive.totals
        let live = topic.liveMessages - min(topic.liveMessages, messages)
        let first = topic.archive.first
        let deleted = totals.messages - min(totals.messages, live)
        let average = first.map { Double($0.bodyBytes) / Double(max(1, $0.messages)) } ?? 0
        let archived = max(0, Double(totals.bodyBytes) - Double(deleted) * average)
        bytes = messages == 0 ? 0 : topic.liveBytes - min(topic.liveBytes, UInt64(archived))
    }

    /// The approximate size of an object with these messages, in bytes.
    var weight: UInt64 { bytes &+ messages &* UInt64(ChunkHeader.rowSize) }
}

extension ArchivedRange {
    /// The size in the unit of ``ArchiveBacklog/weight``.
    fileprivate var weight: UInt64 {
        UInt64(bodyBytes) + UInt64(messages) * UInt64(ChunkHeader.rowSize)
    }
}
