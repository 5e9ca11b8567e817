import WiberBase
import WiberSubject

/// The part of a subject that must be in memory before a message is admitted.
public enum SubjectNeed: Sendable {
    /// The newest message, for a condition, a counter or a republished message.
    case newest
    /// All messages, or enough to show that there are many, for a limit or a rollup.
    case rows
}

/// Loads subjects from one topic's index files into its cache, on the leader.
///
/// A caller repeats its loads whenever the topic is dirty, until all of them succeed in one turn.
/// That happens with any budget, because a subject is pinned from its first load until admission.
public final class SubjectLoader {
    /// The reason for a load.
    public enum Purpose: Sendable {
        /// The run of publishes that is next in the topic.
        case run
        /// A message of the leader itself, such as a copy or a delete marker.
        case ownMessage
        /// A later message. This only starts the first read, and pins nothing.
        case prefetch
    }

    /// The number of reads beyond which nothing is prefetched.
    private static let readsMax = 8_192
    /// The number of subjects that the wildcards of one run may load.
    private static let listedMax = 65_536
    private static let heldMax = 16
    private static let pageRowsMax = 16_384
    /// An answer that is not used for this time, or at most twice as long, is dropped.
    private static let lifetime = Instant.Span.seconds(1)

    let files: any StoredRows
    /// The searches for wildcards, by pattern.
    private(set) var listings: [[UInt8]: SubjectListing] = [:]
    private var listedCount = 0
    /// The reads whose answers have not been used, by subject.
    private var reads: [[UInt8]: (read: IndexRead, isOld: Bool)] = [:]
    /// The last subjects for which the leader's own messages have waited, which outlast any run.
    private var held: [[UInt8]] = []
    /// The last read for which the next run waits.
    private var awaited: IndexRead?
    /// Whether a run that is not admitted yet has pinned subjects since the last expiry.
    private var hasRunPins = false
    private var wasUsed = false
    private var expiresAt: Instant?

    init(_ files: any StoredRows) { self.files = files }

    /// Whether the next run of publishes waits for a read, so that there is no need to try it.
    public var isRunWaiting: Bool { awaited?.hasEnded == false }
    /// Whether there may be pins or answers to expire.
    var isInUse: Bool { wasUsed || expiresAt != nil }

    // MARK: Loading

    /// Continues to load a subject, and returns `false` if the caller must wait for a read.
    ///
    /// `nil` is the topic's own subject. Wildcards have no meaning.
    public func load(
        _ subject: UnsafeRawBufferPointer?,
        _ need: SubjectNeed,
        for purpose: Purpose,
        in topic: inout TopicState
    ) -> Bool {
        guard let subject else {
            let name = topic.subjects.name
            return name.withUnsafeBytes { load($0, need, for: purpose, in: &topic) }
        }
        wasUsed = true
        topic.subjects.count(steps: MessageIndex.subjectSteps)
        guard purpose != .prefetch else {
            prefetch(subject, need, in: &topic)
            return true
        }
        guard let number = topic.subjects.index?.pin(subject) else { return true }
        if purpose == .run { hasRunPins = true }
        if CachedSubject(number, in: topic).meets(need, in: &topic) { return true }
        let read = advance(number, need, in: &topic)
        topic.subjects.charge()
        guard let read else { return true }
        if purpose == .run {
            awaited = read
        } else if case let name = Array(subject), !held.contains(name) {
            held = held.suffix(Self.heldMax - 1) + [name]
        }
        return false
    }

    /// Like ``load(_:_:for:in:)``, for all subjects that match a pattern.
    ///
    /// If there are too many of them, this returns `true`, and admission refuses the message.
    public func load(
        matching subject: UnsafeRawBufferPointer?,
        _ need: SubjectNeed,
        for purpose: Purpose,
        in topic: inout TopicState
    ) -> Bool {
        guard let subject, subject.isPattern else {
            return load(subject, need, for: purpose, in: &topic)
        }
        guard purpose != .prefetch else { return true }
        wasUsed = true
        let pattern = Array(subject)
        var walk = SubjectWalk(pattern: pattern)
        let numbers = topic.subjects.advance(&walk, most: TopicSubjects.wildcardSubjectsMax)
        guard walk.isDone, let listing = list(pattern, in: topic), !listing.isTooCostly else {
            return true
        }
        guard listing.read == nil else {
            if purpose == .run { awaited = listing.read }
            return false
        }
        var isLoaded = true
        for name in listing.subjects + numbers.compactMap({ topic.index?.subject($0) }) {
            let isReady = name.withUnsafeBytes { load($0, need, for: purpose, in: &topic) }
            isLoaded = isLoaded && isReady
        }
        return isLoaded
    }

    /// Continues the search for a pattern, or returns `nil` if other patterns leave no space.
    private func list(_ pattern: [UInt8], in topic: TopicState) -> SubjectListing? {
        var listing = listings.removeValue(forKey: pattern) ?? SubjectListing()
        listedCount -= listing.subjects.count
        guard listedCount < Self.listedMax else { return nil }
        listing.advance(pattern, in: topic)
        listedCount += listing.subjects.count
        listings[pattern] = listing
        return listing
    }

    private func prefetch(
        _ subject: UnsafeRawBufferPointer,
        _ need: SubjectNeed,
        in topic: inout TopicState
    ) {
        let number = topic.subjects.index?.number(of: subject)
        guard !CachedSubject(number, in: topic).meets(need, in: &topic), files.mayContain(subject),
            let end = topic.subjects.index?.completeFrom(number)
        else { return }
        let name = Array(subject)
        // One eviction can outdate all answers, whose messages would then wait one by one.
        let isOutdated = reads[name].map {
            $0.read.hasEnded && $0.read.query.range.upperBound < end
        }
        guard isOutdated ?? (reads.count < Self.readsMax) else { return }
        _ = start(name, number, rowsMax: Self.firstPage(need, in: topic), in: topic)
    }

    /// Adds a subject's answer to the cache, and returns the read that is still needed, if any.
    private func advance(
        _ number: Int,
        _ need: SubjectNeed,
        in topic: inout TopicState
    ) -> IndexRead? {
        guard let name = topic.subjects.index?.subject(number) else { return nil }
        guard let read = reads[name]?.read else {
            if name.withUnsafeBytes(files.mayContain) {
                return start(name, number, rowsMax: Self.firstPage(need, in: topic), in: topic)
            }
            topic.subjects.index?.prepend([], to: number, from: .zero)
            return nil
        }
        guard read.hasEnded else { return read }
        reads[name] = nil
        var most = Self.pageRowsMax
        // An eviction during the read can leave a gap between the answer and the memory.
        if let answer = read.answer, let end = topic.subjects.index?.completeFrom(number),
            read.query.range.upperBound >= end
        {
            let found = answer.rows.isEmpty ? [] : answer.rows.rows(0)
            let rows = found.filter { $0.sequence < end && !topic.isRemoved($0.sequence) }
            let start = answer.rest?.range.upperBound ?? .zero
            topic.subjects.index?.prepend(Array(rows), to: number, from: start)
            topic.subjects.count(steps: found.count)
            if CachedSubject(number, in: topic).meets(need, in: &topic) { return nil }
            if !rows.isEmpty { most = min(most, topic.subjects.depth) }
        }
        return start(name, number, rowsMax: min(most, 16 * read.query.rowsMax), in: topic)
    }

    /// The size of a subject's first read, which for one row can end at the newest file.
    private static func firstPage(_ need: SubjectNeed, in topic: TopicState) -> Int {
        need == .rows ? 128 : topic.removedCount == 0 ? 1 : 4
    }

    private func start(
        _ name: [UInt8],
        _ number: Int?,
        rowsMax: Int,
        in topic: TopicState
    ) -> IndexRead {
        let end = number.flatMap { topic.subjects.index?.completeFrom($0) } ?? topic.storedBefore
        let range = min(topic.firstSequence, end)..<end
        let read = IndexRead(IndexQuery(.newest(of: name), in: range, rowsMax: rowsMax))
        reads[name] = (read, false)
        files.start(read)
        return read
    }

    // MARK: Releasing

    /// Unpins the subjects of messages that have been admitted or refused.
    func release(_ purpose: Purpose, in index: inout MessageIndex?) {
        if purpose == .run {
            awaited = nil
            hasRunPins = false
            // Runs that give up leave their reads, which do not end while a file is missing.
            if reads.count > 2 * Self.readsMax { reads = reads.filter { held.contains($0.key) } }
            if listings.count > Self.heldMax { dropListings() }
        }
        guard !hasRunPins, awaited == nil else { return }
        index?.unpinAll()
        for name in held { name.withUnsafeBytes { _ = index?.pin($0) } }
        guard !listings.isEmpty else { return }
        listings = listings.filter { $0.value.read != nil }
        listedCount = listings.values.reduce(0) { $0 + $1.subjects.count }
    }

    private func dropListings() {
        listings = [:]
        listedCount = 0
    }

    /// Drops the answers and pins for which no caller has come back.
    func expire(at now: Instant, in index: inout MessageIndex?) {
        guard isInUse, !isRunWaiting, expiresAt ?? now <= now else { return }
        reads = reads.filter { !$0.value.isOld }.mapValues { ($0.read, $0.read.hasEnded) }
        let isIdle = !wasUsed && reads.isEmpty
        if isIdle {
            held = []
            dropListings()
        }
        release(isIdle ? .run : .ownMessage, in: &index)
        if !hasRunPins { awaited = nil }
        hasRunPins = false
        wasUsed = false
        expiresAt = isIdle ? nil : now + Self.lifetime
    }

    // MARK: Invariants

    /// Checks that the held subjects are pinned, and that an idle loader keeps nothing in memory.
    func checkConsistency(of index: MessageIndex) {
        let listed = listings.values.reduce(0) { $0 + $1.subjects.count }
        checkCount("listed subjects", kept: listedCount, found: listed)
        invariant(held.count <= Self.heldMax, "\(held.count) subjects are held")
        for name in held {
            let isPinned = name.withUnsafeBytes(index.number).map(index.isPinned) == true
            invariant(isPinned, "a held subject is not pinned")
        }
        // No sweep visits an idle loader, so whatever it kept would stay forever.
        guard !isInUse else { return }
        checkCount(
            "pins of an idle loader",
            kept: (0..<index.subjectCount).count(where: index.isPinned),
            found: 0
        )
        checkCount("reads of an idle loader", kept: reads.count + listings.count, found: 0)
        invariant(!hasRunPins && awaited == nil, "an idle loader has a run")
    }
}
