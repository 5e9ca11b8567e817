public import WiberBase
import WiberSubject

/// Builds a topic's subject index and its TTL tracking from the log, while the topic is in use.
public enum IndexFeed {
    /// Skips deleted messages, and returns the committed one whose chunk is needed next, if any.
    ///
    /// The index comes first, because requests wait for it. The TTLs share its reads from their own
    /// position on, and have their turn when the index needs nothing or waits for a file.
    /// A job queue that `knowsAllForms` reads only those with timers for its TTL tracking.
    public static func prepareRead(
        knowsAllForms: Bool = false,
        in topic: inout TopicState
    ) -> Sequence? {
        guard topic.readsMessages else { return nil }
        begin(from: topic.committed.firstSequence, in: &topic)
        if knowsAllForms, topic.subjects.jobs != nil, let next = topic.deadlines.next {
            topic.deadlines.skip(
                to: topic.forms.firstTimed(from: next) ?? topic.committed.nextSequence
            )
        }
        if topic.wantsIndex, !topic.subjects.awaitsWrite,
            let next = skipDeleted(from: topic.index?.next, in: &topic)
        {
            return next
        }
        return skipDeleted(from: topic.deadlines.next, in: &topic)
    }

    /// Advances to the first committed message from `next` on, and returns it if there is one.
    private static func skipDeleted(from next: Sequence?, in topic: inout TopicState) -> Sequence? {
        guard let next, next < topic.committed.nextSequence else { return nil }
        let kept = min(topic.firstKept(from: next), topic.committed.nextSequence)
        skip(from: next, to: kept, in: &topic)
        return kept < topic.committed.nextSequence ? kept : nil
    }

    /// Creates a complete index for an empty topic, which has nothing to read.
    static func beginIfEmpty(in topic: inout TopicState) {
        guard topic.committed.firstSequence == topic.openChunk.next, topic.lacksMessages else {
            return
        }
        begin(from: topic.openChunk.next, in: &topic)
    }

    /// Creates the index and the TTL tracking if needed, and advances both to `first`.
    private static func begin(from first: Sequence, in topic: inout TopicState) {
        topic.subjects.begin(from: first)
        if topic.wantsDeadlines {
            topic.deadlines.begin(from: first, end: topic.openChunk.next, at: topic.openChunk.time)
        }
        topic.deadlines.skip(to: first)
    }

    /// Whether the index and the TTL tracking can each use a read that began at `start`.
    private static func readers(
        from start: Sequence,
        in topic: TopicState
    ) -> (index: Bool, deadlines: Bool) {
        (
            start <= topic.index?.next ?? .zero && !topic.subjects.awaitsWrite,
            start <= topic.deadlines.next ?? .zero
        )
    }

    /// Advances the index and the TTL tracking to `end`, if they have reached `start`.
    ///
    /// - Precondition: All messages in between that still exist have been added.
    public static func skip(from start: Sequence, to end: Sequence, in topic: inout TopicState) {
        let readers = readers(from: start, in: topic)
        if readers.index { topic.subjects.index?.skip(to: min(end, topic.openChunk.next)) }
        if readers.deadlines { topic.deadlines.skip(to: min(end, topic.openChunk.next)) }
    }

    /// Adds the next chunk of a read that began at `start`, and skips any gap before it.
    ///
    /// - Returns: The number of messages that a leader's `expiry` has queued for deletion.
    @discardableResult
    public static func add(
        _ chunk: Chunk,
        from start: Sequence,
        expiry: BacklogExpiry? = nil,
        in topic: inout TopicState
    ) -> Int {
        skip(from: start, to: chunk.header.baseSequence, in: &topic)
        let readers = readers(from: start, in: topic)
        var expired = 0
        if readers.deadlines, topic.deadlines.feed(chunk) {
            if let expiry { expired = expiry.relieve(&topic) }
            topic.pruneDeadlines()
        }
        if readers.index, topic.subjects.feed(chunk) { topic.noteIndexMemory() }
        return expired
    }

    /// Adds a chunk to the index and the TTL tracking, if it has the next message that they need.
    public static func add(_ chunk: Chunk, in topic: inout TopicState) {
        if topic.deadlines.feed(chunk) { topic.pruneDeadlines() }
        if topic.subjects.feed(chunk) { topic.noteIndexMemory() }
    }

    /// Adds one committed message, of which only the subject, the size and the TTL are used.
    ///
    /// - Precondition: All earlier messages from `start` on that still exist have been added.
    public static func add(_ message: Message, from start: Sequence, in topic: inout TopicState) {
        guard message.sequence < topic.openChunk.next, !topic.isRemoved(message.sequence) else {
            return
        }
        let readers = readers(from: start, in: topic)
        if readers.deadlines { topic.deadlines.feed(message) }
        if readers.index { topic.subjects.feed(message) }
    }

    /// Ends a series of single messages, which has covered the sequences from `start` to `end`.
    ///
    /// - Returns: The number of messages that a leader's `expiry` has queued for deletion.
    @discardableResult
    public static func finish(
        from start: Sequence,
        before end: Sequence,
        expiry: BacklogExpiry? = nil,
        in topic: inout TopicState
    ) -> Int {
        skip(from: start, to: end, in: &topic)
        topic.noteIndexMemory()
        var expired = 0
        if let expiry { expired = expiry.relieve(&topic) }
        topic.deadlines.noteMemory()
        return expired
    }
}
