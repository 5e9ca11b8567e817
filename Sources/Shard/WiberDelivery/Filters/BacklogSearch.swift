import WiberBase
import WiberBroker
import WiberConsumer
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberSubject
import WiberTopic

/// Finds the stored messages of one filtered consumer, in short runs that take turns with other routines.
///
/// It serves the consumer's scan, and the reviews of a backlog that has shrunk
/// (docs/design/consumers.md#shrinking-backlogs), one range at a time. It uses the topic's subject
/// index if that is complete. Range indexes serve all other topics, and the messages that arrive
/// during the search.
final class BacklogSearch: Routine {
    let consumer: ConsumerRunner
    private let context: DeliveryContext
    private let groups: GroupTable
    private let slot: GroupSlot
    private unowned let filters: FilterIndex

    /// The number of steps in one run.
    private static let runSteps = 2_048
    /// The memory that any search may take although `consumer_memory` is used up, in bytes.
    private static let smallBytes = 64 << 10
    /// The time for which a search for the last message of each subject waits for the index.
    private static let latestWait = Instant.Span.seconds(10)
    /// The same for other new consumers, well below the timeout of most clients.
    private static let indexWait = Instant.Span.seconds(2)
    private static let retryPause = Instant.Span.milliseconds(20)

    /// The messages, or else their bytes, from which a search can be too long to wait for.
    private static let long = (messages: UInt64(100_000), bytes: UInt64(256 << 20))
    /// The steps in the subject index, or else the time, after which no request waits for it.
    private static let patience = (steps: 32_768, time: Instant.Span.seconds(1))
    /// The time for filters without wildcards, which is just below the timeout of most clients.
    private static let literalPatience = Instant.Span.seconds(4)
    /// The number of sequences up to which a search costs less than the question of coverage.
    private static let coverageSpanMin: UInt64 = 256

    /// Whether the filters match all messages, so that no subject has to be looked at.
    private enum Coverage {
        case unknown
        /// The subject index is being asked for the few subjects that would not match.
        case checking
        case all(in: Range<Sequence>)
        case some
    }

    private var coverage = Coverage.unknown
    private var indexSteps = 0
    private var isLong = false
    /// Whether the consumer has got a ``SpareMatch``, and so is sure to deliver a message.
    private var hasKeptMatch = false
    /// Tells whether the client that has created the consumer no longer waits for the response.
    var hasCreatorLeft: (() -> Bool)?
    /// The sequences that are being searched.
    private var range: Range<Sequence>
    /// Whether the results belong to a review, and not to the scan.
    private var isReview = false
    /// The sequence from which the messages are so recent that reading them costs the least.
    private var recentFrom: Sequence
    /// The maximum number of sequences in one search of the subject index.
    private var spanMax = UInt64.max
    /// Whether range indexes have begun to choose the latest messages, and so must finish that.
    private var hasReadLatest = false
    private let startTime: Instant
    private var indexSearch: MessageSearch?
    private var rangeSearch: RangeSearch?
    /// The walks for the consumer's filters, which are made on first use and never advanced.
    private var unstartedWalks: [SubjectWalk]?
    /// Whether no filter has a wildcard, so that an upper bound would be far from the count.
    private let isLiteral: Bool
    /// The bytes that are charged to the node's budget.
    private(set) var chargedBytes = 0

    /// Creates a search; `isRecent` says that it covers only the last few chunks.
    init(_ consumer: ConsumerRunner, isRecent: Bool, in filters: FilterIndex) {
        self.consumer = consumer
        self.filters = filters
        context = filters.context
        groups = context.lower.replicas.groups
        slot = filters.slot
        let start = consumer.scanPosition ?? .zero
        range = start..<start
        recentFrom = isRecent ? start : Sequence(.max)
        startTime = context.shard.now
        let patterns: [ByteString] = consumer.definition.configuration.filters
        isLiteral =
            !patterns.isEmpty
            && patterns.allSatisfy { Array($0.utf8).withUnsafeBytes { Subject.isLiteral($0) } }
        super.init()
        owner = filters.owner
    }

    /// The next message that the search needs.
    var position: Sequence { groups.withTopic(slot) { $0.firstKept(from: range.lowerBound) } }

    /// Orders searches by their position.
    var order: (Sequence, UInt64) { (position, consumer.number) }

    /// Whether requests get an upper bound of the pending messages, instead of waiting
    /// (docs/design/subject-index.md#long-searches).
    ///
    /// A watcher or a key list waits for a message that says "0 pending", unless the response says
    /// so. Its consumer must therefore be sure to deliver at least one.
    var allowsEstimate: Bool {
        guard hasUpperBound else { return false }
        if needsSpareMatch { return hasKeptMatch }
        return consumer.dispatcher.foundCount > 0 || indexSearch?.count ?? 0 > 0
            || consumer.definition.configuration.ackPolicy != .none
    }

    /// Whether the search is long, and its results so far are matches of a consumer that will stay.
    private var hasUpperBound: Bool {
        if case .checking = coverage { return false }
        // Without the index, this search may yet refuse the consumer for lack of memory.
        return isLong && !(hasReadLatest && wantsLatest && isPerSubject)
    }

    /// Whether the consumer may be a watcher, whose first pass depends on the response.
    private var needsSpareMatch: Bool {
        (consumer.isNew || hasKeptMatch) && consumer.definition.configuration.ackPolicy == .none
            && !consumer.definition.configuration.isDurable
    }

    /// Gives a watcher a copy of an undelivered match, and returns `false` to wait for the disk.
    private func keepSpareMatch() -> Bool {
        guard hasUpperBound, needsSpareMatch, consumer.scanPosition != nil,
            consumer.dispatcher.spare == nil
        else { return true }
        let found = [consumer.dispatcher.firstFound, indexSearch?.anyResult].compactMap { $0 }
        guard let match = found.first(where: { consumer.host.firstKept(from: $0) == $0 }) else {
            return true
        }
        guard var cursor = context.cache.cursor(at: match, slot, readsAhead: false, for: self)
        else {
            return false
        }
        cursor.move(to: match)
        _ = cursor.withMessage(of: slot, in: groups) { message in
            guard !consumer.host.isForAnotherConsumer(message) else { return }
            context.scheduler.charge(bytes: message.length)
            consumer.dispatcher.spare = SpareMatch(message)
            hasKeptMatch = true
        }
        return true
    }

    /// Ends the search, and releases its memory.
    func close() {
        context.scheduler.cancel(self)
        (indexSearch, rangeSearch, unstartedWalks) = (nil, nil, nil)
        charge(0)
    }

    override func run() {
        if isLong, consumer.isNew, hasCreatorLeft?() == true { return filters.refuse(consumer) }
        // The consumer of a watcher that has left only waits for its inactivity threshold.
        if allowsEstimate, consumer.isVolatile, consumer.dispatcher.stop == .noClient,
            consumer.definition.configuration.isPush
        {
            filters.endOverdraft(of: consumer)
            filters.indexer.remove(self)
            filters.didAdvance(consumer)
            return retryLater()
        }
        if chargedBytes <= Self.smallBytes {
            filters.endOverdraft(of: consumer)
        } else if !filters.memory.hasSpare, !filters.allowsOverdraft(of: consumer) {
            return retryLater()
        }
        guard keepSpareMatch() else { return }
        var (steps, isWaiting) = (0, false)
        while steps < Self.runSteps, !isWaiting, consumer.needsSearch {
            let taken = advance(most: Self.runSteps - steps)
            (steps, isWaiting) = (steps + 4 + (taken ?? 0), taken == nil)
        }
        context.scheduler.charge(steps: steps)
        guard consumer.needsSearch else { return filters.finish(self) }
        if !isLong { isLong = hasBecomeLong }
        filters.didAdvance(consumer)
        charge(indexSearch?.byteCount ?? 0)
        consumer.charge()
        // Only a list of the latest messages cannot shrink.
        if consumer.isNew, wantsLatest, isPerSubject, !filters.memory.hasSpace,
            chargedBytes + consumer.memoryBytes > Self.smallBytes
        {
            return filters.refuse(consumer)
        }
        if !isWaiting { context.scheduler.requeue(self) }
    }

    private var hasBecomeLong: Bool {
        let elapsed = context.shard.now.since(startTime)
        guard indexSteps >= Self.patience.steps || elapsed >= Self.patience.time,
            !isLiteral || elapsed >= Self.literalPatience
        else { return false }
        let next = groups.withTopic(slot) { $0.appliedNextSequence }
        let size = size(of: min(range.lowerBound, next)..<next)
        return size.messages >= Self.long.messages || size.bytes >= Self.long.bytes
    }

    /// Returns the number of steps taken, or `nil` if the search waits until it is woken.
    private func advance(most: Int) -> Int? {
        if indexSearch != nil { return searchIndex(most: most) }
        return rangeSearch == nil ? begin() : searchRange(most: most)
    }

    /// Chooses the next range, and the way to search it.
    private func begin() -> Int? {
        let review = consumer.nextReview()
        guard let first = review?.lowerBound ?? consumer.scanPosition else { return 0 }
        let start = groups.withTopic(slot) { $0.firstKept(from: first) }
        let next = groups.withTopic(slot) { $0.appliedNextSequence }
        isReview = review != nil
        range = start..<max(start, review?.upperBound ?? next)
        guard !range.isEmpty else {
            advance(to: start)
            return 0
        }
        if let steps = useCoverage() { return steps }
        let segmentSize = context.lower.storage.log.groups.segmentSize
        let exceedsSegment = size(of: start..<max(start, next)).bytes > segmentSize
        let needsFiles = exceedsSegment && justifiesIndex
        if needsFiles { groups.askForIndex(slot) }
        guard start < recentFrom || exceedsSegment, !(wantsLatest && hasReadLatest) else {
            return beginRangeSearch()
        }
        if groups.withTopic(slot, { $0.isIndexComplete }) {
            filters.indexer.remove(self)
            recentFrom = min(recentFrom, next)
            beginIndexSearch()
            return 0
        }
        guard waitsForIndex(needsFiles: needsFiles) else { return beginRangeSearch() }
        filters.indexer.remove(self)
        retryLater()
        return nil
    }

    /// Estimates the number and the size of the messages in a range.
    private func size(of range: Range<Sequence>) -> (messages: UInt64, bytes: UInt64) {
        let span = range.upperBound.rawValue - range.lowerBound.rawValue
        return groups.withTopic(slot) { topic in
            let count = min(span, topic.liveMessages)
            return (count, topic.liveBytes / max(1, topic.liveMessages) * count)
        }
    }

    // MARK: Filters that match everything

    /// Takes a step without looking at subjects, or returns `nil` if the range needs a search.
    private func useCoverage() -> Int? {
        guard !wantsLatest else { return nil }
        if case .all(let covered) = coverage, covered.contains(range.lowerBound) {
            return addAll(before: min(covered.upperBound, range.upperBound))
        }
        if case .some = coverage { return nil }
        guard span > Self.coverageSpanMin, areSettingsCurrent else { return nil }
        let patterns = consumer.definition.configuration.filters
        let names = groups.withSettings(slot) { FilterCoverage.exceptions(to: patterns, in: $0) }
        guard let names, names.isEmpty || groups.withTopic(slot, { $0.isIndexComplete }) else {
            if names == nil { coverage = .some }
            return nil
        }
        filters.indexer.remove(self)
        coverage = names.isEmpty ? .all(in: range) : .checking
        guard !names.isEmpty else { return 0 }
        indexSearch = MessageSearch(
            .oldest,
            walks: names.map { SubjectWalk(literal: $0) },
            in: range
        )
        return 0
    }

    /// Whether this node can have missed no subject that an earlier leader has stored.
    private var areSettingsCurrent: Bool {
        groups.meta.leader != nil && groups.meta.visible == groups.meta.lastEntry.index
            && !groups.withTopic(slot) { $0.limitsWait }
    }

    /// Gives the next messages to the consumer, and returns the number of steps that this took.
    private func addAll(before end: Sequence) -> Int {
        var (position, steps) = (range.lowerBound, 0)
        while position < end, steps < Self.runSteps {
            let word = position.word
            add(position.bitsOnward(inWord: word) & ~end.bitsOnward(inWord: word), inWord: word)
            position = groups.withTopic(slot) { $0.firstKept(from: Sequence(word: word + 1)) }
            steps += 4
        }
        advance(to: min(position, end))
        return steps
    }

    // MARK: The subject index

    /// Whether a long search is a reason for all replicas to keep the index from now on.
    ///
    /// Inherited consumers are no reason, because they share a single pass over the log.
    private var justifiesIndex: Bool {
        if wantsLatest, isPerSubject { return true }
        return filters.indexer.isCacheFull && (consumer.isNew || isReview)
    }

    private func waitsForIndex(needsFiles: Bool) -> Bool {
        guard groups.withTopic(slot, { $0.wantsIndex }) else { return false }
        let waited = context.shard.now.since(startTime)
        // Without the index, each watcher of a bucket would keep its own copy of all keys.
        if wantsLatest, isPerSubject { return waited < Self.latestWait || needsFiles }
        // A new consumer delivers nothing during its scan, so reading the log twice would not help.
        return consumer.isNew && needsFiles && waited < Self.indexWait
    }

    private func beginIndexSearch() {
        let start = range.lowerBound
        var goal = MessageSearch.Goal.all
        if wantsLatest {
            goal = isPerSubject ? .newestOfEach : .newest
            range = start..<min(range.upperBound, consumer.definition.latestBefore)
        } else {
            range = start..<Sequence(start.rawValue + min(span, spanMax))
        }
        indexSearch = MessageSearch(goal, walks: walks(), in: range)
    }

    private func searchIndex(most: Int) -> Int? {
        // If the topic has dropped its index, the range is begun again.
        guard var search = indexSearch.take(),
            search.isDone || groups.withTopic(slot, { $0.isIndexComplete })
        else {
            if case .checking = coverage { coverage = .unknown }
            return 0
        }
        var steps = groups.withTopic(slot) { search.advance(in: $0, most: most) }
        indexSteps += steps
        if search.isDone, case .checking = coverage {
            coverage = search.count == 0 ? .all(in: range) : .some
            return steps
        }
        if search.isDone {
            steps += addResults(of: &search, most: most)
            if search.count > 0 { indexSearch = search }
            return steps
        }
        // The results of four sequences take less than a byte, so shorter ranges are not needed.
        let bytesMax = max(Self.smallBytes, context.memory.limit / 32)
        if !wantsLatest, search.byteCount > bytesMax, span > 4 * bytesMax {
            spanMax = max(span / 8, UInt64(4 * bytesMax))
            return steps
        }
        indexSearch = search
        guard let read = search.pendingRead else { return steps }
        read.onEnd = { [weak self] in
            if let self { context.scheduler.wake(self) }
        }
        context.scheduler.charge(steps: steps)
        return nil
    }

    /// Gives the next results to the consumer, and returns the number of steps that this took.
    private func addResults(of search: inout MessageSearch, most: Int) -> Int {
        var (steps, position) = (0, range.upperBound)
        while steps < most, let (word, bits) = search.popWord() {
            add(bits, inWord: word)
            (steps, position) = (steps + 4, Sequence(word: word + 1))
        }
        advance(to: search.count == 0 ? range.upperBound : position)
        return steps
    }

    // MARK: Range indexes

    private func beginRangeSearch() -> Int? {
        guard let index = filters.indexer.index(containing: range.lowerBound, for: self) else {
            return nil
        }
        let latestBefore = consumer.definition.latestBefore
        if wantsLatest { hasReadLatest = true }
        rangeSearch = RangeSearch(index, in: range, latestBefore: latestBefore, walks: walks())
        // The search of a new index starts at once, or a busy topic could always stay ahead of it.
        return searchRange(most: Self.runSteps)
    }

    private func searchRange(most: Int) -> Int {
        guard var search = rangeSearch.take() else { return 0 }
        let steps = search.advance(most: most, for: consumer, removed: removed, add: add)
        if search.isDone {
            advance(to: search.range.upperBound)
            range = search.range.upperBound..<range.upperBound
        } else {
            rangeSearch = search
        }
        // Building the index may have used up the turn.
        return context.scheduler.hasBudget ? steps : max(steps, most)
    }

    // MARK: Helpers

    private var span: UInt64 { range.upperBound.rawValue - range.lowerBound.rawValue }
    private var wantsLatest: Bool { range.lowerBound < consumer.definition.latestBefore }

    private func add(_ bits: UInt64, inWord word: UInt64) {
        let kept = bits & ~removed(inWord: word)
        guard isReview else { return consumer.addMatches(kept, inWord: word) }
        consumer.confirmMatches(kept, inWord: word)
    }

    private func advance(to position: Sequence) {
        guard isReview else { return consumer.advanceScan(to: position) }
        consumer.advanceReview(to: position)
        guard position == range.upperBound else { return }
        context.counters.reviews += 1
        // A series of reviews must not keep the lead from the searches that wait for it.
        filters.indexer.remove(self)
    }

    private func retryLater() {
        context.scheduler.wake(self, by: context.shard.now + Self.retryPause)
    }

    private var isPerSubject: Bool {
        consumer.definition.configuration.deliverPolicy == .lastPerSubject
    }

    private func walks() -> [SubjectWalk] {
        if let unstartedWalks { return unstartedWalks }
        let patterns = consumer.definition.configuration.storedPatterns.map { Array($0.utf8) }
        context.scheduler.charge(steps: patterns.reduce(0) { $0 + 4 + $1.count })
        let made = SubjectWalk.covering(patterns, seed: groups.subjectBudget.seed)
        unstartedWalks = made
        return made
    }

    private func removed(inWord word: UInt64) -> UInt64 {
        groups.withTopic(slot) { $0.removedBits(inWord: word) }
    }

    private func charge(_ bytes: Int) {
        filters.memory.charge(bytes - chargedBytes)
        chargedBytes = bytes
    }
}
