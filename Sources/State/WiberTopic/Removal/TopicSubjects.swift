import WiberBase
import WiberSubject

/// A topic's subject index, with the reason for keeping it and its share of the node's budget.
struct TopicSubjects {
    /// How long requests need the index, if no setting does.
    private enum Request {
        case none
        case whileSmall
        case lasting
    }

    /// The size up to which a topic's index takes only milliseconds to build.
    private static let small: (messages: UInt64, bytes: UInt64) = (10_000, 16 << 20)
    /// The maximum number of subjects that the wildcard condition of a publish may look at.
    ///
    /// Admission cannot pause, so this limits the time for which it blocks the node.
    static let wildcardSubjectsMax = 4_096

    /// The number of a subject's rows that a publish loads to delete them at once.
    static let loadedRowsMax = 1_024

    /// The messages by subject, if a setting or a request needs them.
    var index: MessageIndex?
    /// The access to the index files, if the node has attached any.
    private(set) var loader: SubjectLoader?
    /// The deletions that this leader has yet to queue.
    var deferred = DeferredRemovals()
    /// The number of a subject's newest rows that a publish needs for a limit or a rollup.
    private(set) var depth = TopicSubjects.loadedRowsMax
    private var request = Request.none
    /// Whether a setting needs the index, or lets clients send requests that need it.
    private var isExpected = false
    private var isRestoring = false
    /// `nil` unless the topic is a job queue.
    private(set) var jobs: JobReader?
    private let budget: SubjectBudget
    private let account: AccountName
    private(set) var charged = SubjectBudget.Charge()
    /// The subject number below which the sweep continues.
    private var swept = 0
    /// The number of subjects that the sweep still has to visit.
    private var unswept = 0
    /// The subject under which messages without a subject are indexed.
    let name: [UInt8]

    init(_ configuration: TopicConfiguration, budget: SubjectBudget) {
        self.budget = budget
        account = configuration.account
        name = configuration.defaultSubject.utf8
        configure(configuration)
    }

    // MARK: Keeping the index

    /// Whether a setting or a request needs the index.
    var isWanted: Bool { !isRestoring && (isExpected || request != .none) }

    /// Whether the index stays when the topic grows.
    var isLasting: Bool { isExpected || request == .lasting }

    /// Whether requests need a lasting index, which the settings alone would not keep.
    var isOnlyRequested: Bool { request == .lasting && !isExpected }

    /// Applies new settings, and drops an index that is no longer needed.
    mutating func configure(_ configuration: TopicConfiguration) {
        jobs = JobReader(configuration)
        // A standby keeps the index too, so that its promotion need not read the topic.
        let intended = configuration.intended
        isExpected =
            configuration.needsSubjectIndex || intended.needsSubjectIndex || intended.allowsRollup
            || intended.stream.allowsDirectGet
            || intended.stream.deleteMarkerTimeToLive > 0
        isRestoring = configuration.isRestoring
        let limit = Int(min(configuration.retention.maxPerSubject ?? 0, 1 << 40))
        // A refusal cannot be made up for later, so it needs the exact count.
        let isCounted =
            limit <= Self.loadedRowsMax || configuration.stream.discardsNewPerSubject
            || !configuration.quota.isUnlimited
        depth = Self.loadedRowsMax + (isCounted ? limit : 0)
        if !isWanted { drop() }
    }

    /// Requests a lasting index.
    mutating func ask() { request = .lasting }

    /// Requests the index of a small topic, which is dropped again once the topic has grown.
    mutating func askIfSmall(_ topic: Tail) {
        guard request == .none, topic.liveMessages <= Self.small.messages,
            topic.liveBytes <= Self.small.bytes
        else { return }
        request = .whileSmall
    }

    /// Creates the index if it is needed, and advances it to `first`.
    mutating func begin(from first: Sequence) {
        if isWanted, index == nil { index = MessageIndex(from: first, seed: budget.seed) }
        index?.skip(to: first)
    }

    /// Updates the budget, and drops a temporary index if the topic has grown or the memory is full.
    mutating func noteMemory(liveMessages: UInt64) {
        charge()
        guard index != nil, !isLasting else { return }
        let lacksSpace = budget.used > budget.limit && !budget.spares(charged, in: account)
        if lacksSpace || liveMessages > 2 * Self.small.messages { drop() }
    }

    private mutating func drop() {
        request = .none
        replaceIndex(with: nil)
    }

    private mutating func replaceIndex(with new: MessageIndex?) {
        index = new
        loader = nil
        charge()
    }

    /// Reports the index's size to the budget.
    mutating func charge() {
        var new = SubjectBudget.Charge()
        new.total = (loader == nil ? index?.byteCount : index?.allocatedBytes) ?? 0
        new.unwritten = isLasting ? index?.unwrittenBytes ?? 0 : 0
        new.small = new.total <= budget.smallBytes ? new.total : 0
        guard new != charged else { return }
        budget.change(from: charged, to: new, in: account)
        charged = new
    }

    /// Drops the rows from `end` on, or the whole index if some of them are in files.
    mutating func truncate(from end: Sequence) {
        guard end >= index?.storedBefore ?? .zero else { return replaceIndex(with: nil) }
        index?.truncate(from: end)
        charge()
    }

    /// Forgets a leader's loads and deferred deletions, and returns whether it had such deletions.
    mutating func stopLeading() -> Bool {
        let hadRemovals = !deferred.isEmpty
        deferred = DeferredRemovals()
        loader = stored.map(SubjectLoader.init)
        index?.unpinAll()
        return hadRemovals
    }

    // MARK: Index files

    var stored: (any StoredRows)? { loader?.files }

    /// Whether publishes must wait until some of the index's rows are in a file.
    var holdsPublishes: Bool {
        loader != nil && budget.hasTooManyUnwritten(charged, over: budget.unwrittenShare)
    }

    /// Whether the index must not take messages from the log until some of its rows are in a file.
    var awaitsWrite: Bool {
        loader != nil && budget.hasTooManyUnwritten(charged, over: budget.loadingShare)
    }

    /// Attaches the files that have the rows before `end`, and keeps the memory if it joins them.
    mutating func use(_ files: (any StoredRows)?, before end: Sequence) {
        guard isWanted else { return }
        if index.map({ $0.evictedBefore <= end && end <= $0.next }) == true {
            index?.setStored(before: end)
        } else {
            let adopted = end > .zero ? MessageIndex(storedBefore: end, seed: budget.seed) : nil
            replaceIndex(with: adopted)
        }
        if files !== stored { loader = files.map(SubjectLoader.init) }
        charge()
    }

    /// Evicts for about `most` steps while the cache is too large, and returns the steps taken.
    mutating func evict(most: Int) -> Int {
        guard loader != nil, budget.needsEviction else { return 0 }
        let excess = budget.cacheBytes - budget.cacheShare
        let isMild = excess < budget.cacheShare / 8
        let kept = 2 * depth
        let steps = index?.evict(bytes: excess, most: most, keptRows: kept, sparesRecent: isMild)
        charge()
        return steps ?? 0
    }

    /// Evicts in proportion to a number of new messages, so that no topic outruns the sweeps.
    mutating func makeSpace(after messageCount: Int) {
        charge()
        guard loader != nil, budget.hasTooManyCached(charged) else { return }
        // As an argument of a method, this call would see a shared index, and copy all of it.
        let steps = evict(most: 2 * MessageIndex.evictionSteps * messageCount)
        count(steps: steps)
    }

    /// The work that the node has not charged to its turn yet.
    var steps: Int { budget.steps }

    /// Counts work in the index, which the node charges to its turn.
    func count(steps: Int) { budget.steps &+= steps }

    /// Continues a walk over up to `most` subjects, and returns the numbers of those that match.
    func advance(_ walk: inout SubjectWalk, most: Int) -> [Int] {
        var numbers: [Int] = []
        let visited = index?.advance(&walk, most: most) { number in
            numbers.append(number)
            return true
        }
        count(steps: MessageIndex.subjectSteps * (visited ?? 0))
        return numbers
    }

    // MARK: Adding and finding messages

    /// Indexes the next message, and returns the number of its subject.
    @discardableResult
    mutating func add(_ body: MessageBody, _ row: MessageIndex.Row, isNew: Bool) -> Int? {
        guard let jobs else { return append(body.subject, row, isNew: isNew) }
        guard !body.isRemnant else {
            index?.skip(to: row.sequence.next)
            return nil
        }
        let number = append(body.subject, row, isNew: isNew)
        jobs.forEachAlias(of: body) { index?.addAlias($0, row, isNew: isNew) }
        return number
    }

    private mutating func append(
        _ subject: UnsafeRawBufferPointer?,
        _ row: MessageIndex.Row,
        isNew: Bool
    ) -> Int? {
        if let subject { return index?.append(subject, row, isNew: isNew) }
        return name.withUnsafeBytes { index?.append($0, row, isNew: isNew) }
    }

    /// Indexes a chunk of the log, if it has the next message.
    ///
    /// - Returns: Whether the index has changed.
    mutating func feed(_ chunk: Chunk) -> Bool {
        guard let next = index?.next, chunk.header.kind == .messages,
            chunk.header.baseSequence <= next, next < chunk.header.nextSequence
        else { return false }
        chunk.forEachMessage(from: next) { message in
            feed(message)
            return true
        }
        index?.skip(to: chunk.header.nextSequence)
        makeSpace(after: Int(chunk.header.count))
        return true
    }

    /// Indexes a message of the log unless it is indexed already, and skips any gap before it.
    mutating func feed(_ message: Message) {
        guard let next = index?.next, next <= message.sequence else { return }
        index?.skip(to: message.sequence)
        let length = UInt32(clamping: message.length)
        let row = MessageIndex.Row(sequence: message.sequence, length: length)
        add(message.body, row, isNew: false)
    }

    /// The number of a message's subject, or `nil` if the subject is not indexed.
    func number(of body: MessageBody) -> Int? {
        if let subject = body.subject { return index?.number(of: subject) }
        return name.withUnsafeBytes { index?.number(of: $0) }
    }

    // MARK: Sweeping

    /// Schedules a sweep of all subjects.
    mutating func sweepAgain() { unswept = index?.subjectCount ?? 0 }

    var hasUnswept: Bool { min(unswept, index?.subjectCount ?? 0) > 0 }

    /// Returns the number of subjects that the next step of the sweep visits, at most `most`.
    mutating func beginSweepStep(most: Int) -> Int {
        let count = min(most, unswept, index?.subjectCount ?? 0)
        unswept -= count
        return count
    }

    /// Returns the number of the next subject to sweep, or `nil` if the index is empty.
    mutating func nextToSweep() -> Int? {
        guard let count = index?.subjectCount, count > 0 else { return nil }
        swept = (swept > 0 ? min(swept, count) : count) - 1
        return swept
    }
}

extension TopicConfiguration {
    /// Whether the topic cannot work without its subject index.
    var needsSubjectIndex: Bool {
        retention.maxPerSubject != nil || stream.isCounter || stream.queue != nil
    }
}
