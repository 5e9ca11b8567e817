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

    /// The messages by subject, if a setting or a request needs them.
    var index: MessageIndex?
    /// Whether the index was dropped for lack of memory since the settings last changed.
    private(set) var wasOverBudget = false
    private var request = Request.none
    /// Whether a per-subject limit or counters need the index, which then stays even over budget.
    private var isRequired = false
    /// Whether the settings let clients send requests that need the index.
    private var isExpected = false
    private var isRestoring = false
    private let budget: SubjectBudget
    private let account: AccountName
    /// The bytes charged to the budget.
    private var chargedBytes = 0
    /// The subject number below which the sweep continues.
    private var swept = 0
    /// The number of subjects that the sweep still has to visit.
    private var unswept = 0
    /// The subject under which messages without a subject are indexed.
    private let name: [UInt8]

    init(_ configuration: TopicConfiguration, budget: SubjectBudget) {
        self.budget = budget
        account = configuration.account
        name = configuration.defaultSubject.utf8
        configure(configuration)
    }

    // MARK: Keeping the index

    /// Whether a setting or a request needs the index.
    var isWanted: Bool {
        !isRestoring && (isRequired || request != .none || isExpected && !wasOverBudget)
    }

    /// Applies new settings, and gives an index that was too large another chance.
    mutating func configure(_ configuration: TopicConfiguration) {
        isRequired = configuration.needsSubjectIndex
        isExpected =
            configuration.allowsRollup || configuration.stream.allowsDirectGet
            || configuration.stream.deleteMarkerTimeToLive > 0
        isRestoring = configuration.isRestoring
        wasOverBudget = false
        if !isWanted { drop() }
    }

    /// Requests the index, unless it has already proved too large.
    mutating func ask() { request = wasOverBudget ? .none : .lasting }

    /// Requests the index of a small topic, which is dropped again once the topic has grown.
    mutating func askIfSmall(_ topic: Tail) {
        guard request == .none, !wasOverBudget, topic.liveMessages <= Self.small.messages,
            topic.liveBytes <= Self.small.bytes
        else { return }
        request = .whileSmall
    }

    /// Creates the index if it is needed, and advances it to `first`.
    mutating func begin(from first: Sequence) {
        if isWanted, index == nil { index = MessageIndex(from: first, seed: budget.seed) }
        index?.skip(to: first)
    }

    /// Whether the message's subject is already indexed or fits the budget.
    func hasSpace(for body: MessageBody) -> Bool {
        budget.hasSpace(in: account) || number(of: body) != nil
    }

    /// Updates the budget, and drops the index if it is over budget and no limit depends on it.
    mutating func noteMemory(liveMessages: UInt64) {
        charge(index?.byteCount ?? 0)
        guard isWanted, !isRequired else { return }
        let isLasting = isExpected || request == .lasting
        if budget.used > budget.limit {
            wasOverBudget = isLasting
            drop()
        } else if !isLasting, liveMessages > 2 * Self.small.messages {
            drop()
        }
    }

    private mutating func drop() {
        index = nil
        request = .none
        charge(0)
    }

    private mutating func charge(_ bytes: Int) {
        budget.change(from: chargedBytes, to: bytes, in: account)
        chargedBytes = bytes
    }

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
    mutating func add(
        _ subject: UnsafeRawBufferPointer?,
        _ row: MessageIndex.Row,
        isNew: Bool
    )
        -> Int?
    {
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
        return true
    }

    /// Indexes a message of the log unless it is indexed already, and skips any gap before it.
    mutating func feed(_ message: Message) {
        guard let next = index?.next, next <= message.sequence else { return }
        index?.skip(to: message.sequence)
        let length = UInt32(clamping: message.length)
        let row = MessageIndex.Row(sequence: message.sequence, length: length)
        add(message.body.subject, row, isNew: false)
    }

    /// The number of a message's subject, or `nil` if the subject is not indexed.
    func number(of body: MessageBody) -> Int? {
        if let subject = body.subject { return index?.number(of: subject) }
        return name.withUnsafeBytes { index?.number(of: $0) }
    }

    /// The sequence of a subject's newest message, or 0 if it has none.
    func newest(_ number: Int?, isGone: (Sequence) -> Bool) -> Sequence {
        guard let number else { return .zero }
        let row = index?.newest(number) { sequence in
            count(steps: 1)
            return isGone(sequence)
        }
        return row?.sequence ?? .zero
    }

    /// The same for all subjects that match a pattern; `nil` if there are too many to check.
    func newest(matching pattern: [UInt8], isGone: (Sequence) -> Bool) -> Sequence? {
        var walk = SubjectWalk(pattern: pattern)
        let numbers = advance(&walk, most: Self.wildcardSubjectsMax)
        guard walk.isDone else { return nil }
        return numbers.reduce(.zero) { max($0, newest($1, isGone: isGone)) }
    }

    /// The subjects whose messages a rollup deletes, or `nil` if more than `most` must be checked.
    ///
    /// As in nats-server, wildcards in the message's subject select all subjects that match.
    func rolledUp(by body: MessageBody, most: Int = .max) -> [Int]? {
        guard let subject = body.subject, !Subject.isLiteral(subject), Subject.isValid(subject)
        else { return number(of: body).map { [$0] } ?? [] }
        var walk = SubjectWalk(pattern: Array(subject))
        let numbers = advance(&walk, most: most)
        return walk.isDone ? numbers : nil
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
    var needsSubjectIndex: Bool { retention.maxPerSubject != nil || stream.isCounter }
}
