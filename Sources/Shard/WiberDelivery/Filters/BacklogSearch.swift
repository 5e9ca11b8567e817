import WiberBase
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTopic

/// Finds the stored messages of one filtered consumer, in short runs that take turns with other jobs.
///
/// It uses the topic's subject index if that is complete. Range indexes serve all other topics, and
/// the messages that arrive during the search.
final class BacklogSearch: Job {
    let consumer: ConsumerRunner
    private let context: DeliveryContext
    private let groups: GroupTable
    private let slot: GroupSlot
    private unowned let filters: FilterIndex

    /// The number of steps in one run.
    private static let runSteps = 2_048
    /// The memory that a new consumer may take although `consumer_memory` is used up, in bytes.
    private static let smallBytes = 64 << 10
    private static let indexWait = Instant.Span.seconds(10)

    private enum Stage {
        /// The search has not begun, and may wait for the subject index until this time.
        case new(until: Instant)
        /// The subject index is searched up to `end`.
        ///
        /// A consumer that starts with the latest messages needs one search for those, and a second
        /// one for the messages after them.
        case subjectIndex(end: Sequence, isLast: Bool)
        case rangeIndexes
    }

    private var stage: Stage
    // The searches are not part of the stage, so that they can change without a copy.
    private var indexSearch: MessageSearch?
    private var rangeSearch: RangeSearch?
    /// The walks for the consumer's filters, which are made on first use and never advanced.
    private var unstartedWalks: [SubjectWalk]?
    /// The bytes that are charged to the node's budget.
    private var chargedBytes = 0

    /// Creates a search; `isRecent` says that it covers only the last few chunks.
    init(_ consumer: ConsumerRunner, isRecent: Bool, in filters: FilterIndex) {
        self.consumer = consumer
        self.filters = filters
        context = filters.context
        groups = context.lower.replicas.groups
        slot = filters.slot
        stage = isRecent ? .rangeIndexes : .new(until: context.shard.now + Self.indexWait)
        super.init()
        owner = filters.owner
    }

    /// The next message that the search needs.
    var position: Sequence {
        let start = consumer.scanPosition ?? .zero
        return groups.withTopic(slot) { $0.firstKept(from: start) }
    }

    /// Orders searches by their position.
    var order: (Sequence, UInt64) { (position, consumer.number) }

    /// Ends the search, and releases its memory.
    func close() {
        context.scheduler.cancel(self)
        (indexSearch, rangeSearch, unstartedWalks) = (nil, nil, nil)
        charge(0)
    }

    override func run() {
        var (steps, isWaiting) = (0, false)
        while steps < Self.runSteps, !isWaiting, consumer.scanPosition != nil {
            let taken = advance(most: Self.runSteps - steps)
            (steps, isWaiting) = (steps + 4 + (taken ?? 0), taken == nil)
        }
        context.scheduler.charge(steps: steps)
        guard consumer.scanPosition != nil else { return filters.finish(self) }
        charge(indexSearch?.byteCount ?? 0)
        consumer.charge()
        if consumer.isNew, !context.hasMemory(in: owner),
            chargedBytes + consumer.memoryBytes > Self.smallBytes
        {
            return filters.refuse(consumer)
        }
        if !isWaiting { context.scheduler.requeue(self) }
    }

    /// Returns the number of steps taken, or `nil` if the search waits until it is woken.
    private func advance(most: Int) -> Int? {
        switch stage {
        case .new(let deadline): begin(waitingUntil: deadline)
        case .subjectIndex(let end, let isLast):
            searchIndex(before: end, isLast: isLast, most: most)
        case .rangeIndexes: searchRange(most: most)
        }
    }

    private func begin(waitingUntil deadline: Instant) -> Int? {
        let start = consumer.scanPosition ?? .zero
        let (isComplete, isWanted) = groups.withTopic(slot) { ($0.isIndexComplete, $0.wantsIndex) }
        stage = .rangeIndexes
        if isComplete {
            beginIndexSearch(from: start)
        } else if isWanted, isPerSubject, start < consumer.definition.latestBefore,
            context.shard.now < deadline
        {
            // Without the index, each watcher of a bucket would keep its own copy of all keys.
            stage = .new(until: deadline)
            context.scheduler.wake(self, by: context.shard.now + .milliseconds(20))
            return nil
        }
        return 0
    }

    // MARK: The subject index

    private func beginIndexSearch(from start: Sequence) {
        let latestBefore = consumer.definition.latestBefore
        let next = max(start, groups.withTopic(slot) { $0.appliedNextSequence })
        let (goal, end): (MessageSearch.Goal, Sequence) =
            start < latestBefore
            ? (isPerSubject ? .newestOfEach : .newest, min(latestBefore, next)) : (.all, next)
        indexSearch = MessageSearch(goal, walks: walks(), in: start..<end)
        stage = .subjectIndex(end: end, isLast: end == next)
    }

    private func searchIndex(before end: Sequence, isLast: Bool, most: Int) -> Int {
        // The index is dropped if it outgrows its budget.
        guard var search = indexSearch.take(),
            search.isDone || groups.withTopic(slot, { $0.isIndexComplete })
        else {
            stage = .rangeIndexes
            return 0
        }
        var steps = groups.withTopic(slot) { search.advance(in: $0, most: most) }
        if search.isDone { steps += addResults(of: &search, end: end, most: most) }
        if !search.isDone || search.count > 0 {
            indexSearch = search
        } else if !isLast {
            beginIndexSearch(from: end)
        }
        return steps
    }

    /// Gives the next results to the consumer, and returns the number of steps that this took.
    private func addResults(of search: inout MessageSearch, end: Sequence, most: Int) -> Int {
        var (steps, position) = (0, end)
        while steps < most, let (word, bits) = search.popWord() {
            consumer.addMatches(bits & ~removed(inWord: word), inWord: word)
            (steps, position) = (steps + 4, Sequence(word: word + 1))
        }
        consumer.advanceScan(to: search.count == 0 ? end : position)
        return steps
    }

    // MARK: Range indexes

    private func searchRange(most: Int) -> Int? {
        let isNew = rangeSearch == nil
        if isNew {
            let start = position
            guard start < groups.withTopic(slot, { $0.appliedNextSequence }) else {
                consumer.advanceScan(to: start)
                return 0
            }
            guard let index = filters.indexer.index(containing: start, for: self) else {
                return nil
            }
            let latestBefore = consumer.definition.latestBefore
            rangeSearch = RangeSearch(
                index,
                from: start,
                latestBefore: latestBefore,
                walks: walks()
            )
        }
        // The search of a new index starts at once, or a busy topic could always stay ahead of it.
        guard var search = rangeSearch.take() else { return 0 }
        let steps = search.advance(
            most: isNew ? Self.runSteps : most,
            for: consumer,
            removed: removed
        )
        if search.isDone {
            consumer.advanceScan(to: search.range.upperBound)
        } else {
            rangeSearch = search
        }
        // Building the index may have used up the turn.
        return context.scheduler.hasBudget ? steps : max(steps, most)
    }

    // MARK: Helpers

    private var isPerSubject: Bool {
        consumer.definition.configuration.deliverPolicy == .lastPerSubject
    }

    private func walks() -> [SubjectWalk] {
        if let unstartedWalks { return unstartedWalks }
        let patterns = consumer.definition.configuration.filters.map { Array($0.utf8) }
        context.scheduler.charge(steps: patterns.reduce(0) { $0 + 4 + $1.count })
        let made = SubjectWalk.covering(patterns, seed: groups.subjectBudget.seed)
        unstartedWalks = made
        return made
    }

    private func removed(inWord word: UInt64) -> UInt64 {
        groups.withTopic(slot) { $0.removedBits(inWord: word) }
    }

    private func charge(_ bytes: Int) {
        context.memory.charge(bytes - chargedBytes, to: owner)
        chargedBytes = bytes
    }
}
