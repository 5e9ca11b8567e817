import WiberBase
import WiberJetStream
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Walks over the subjects of topics that this node leads, a slice in each sweep.
final class SubjectScans {
    /// Receives the topic's slot, or the reason why the walk has ended early.
    typealias Completion = (Result<GroupSlot, APIError>) -> Void

    private final class Walk {
        let group: GroupID
        let account: AccountName
        let deadline: Instant
        let completion: Completion
        /// The position and the visitor; `nil` if the walk only waits for the index.
        var scan: (position: SubjectScan, range: Range<Sequence>, visit: (SubjectMessages) -> Void)?

        init(_ group: Group, _ deadline: Instant, _ completion: @escaping Completion) {
            self.group = group.id
            account = group.account
            self.deadline = deadline
            self.completion = completion
        }
    }

    private static let walksMax = 1_024
    /// The number of unfinished walks that a sweep advances, which bounds its time.
    private static let stepsPerSweep = 4
    /// The number of subjects that a walk looks at before it waits for a sweep.
    private static let firstStep = 4_096
    /// The same if the turn has no time left, which is enough for a literal subject.
    private static let tinyStep = 16
    private static let timeout = Instant.Span.seconds(10)
    private static let optionalTimeout = Instant.Span.milliseconds(500)

    private let shard: ShardContext
    private let groups: GroupTable
    /// The walks in progress, in the order in which they get their next step.
    private var walks: [Walk] = []

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
    }

    var isBusy: Bool { !walks.isEmpty }

    var queueLimits: [QueueLimit] {
        [QueueLimit("subject scans", walks.count, limit: Self.walksMax)]
    }

    /// Shows `visit` the messages in `range` of each matching subject.
    func scan(
        _ pattern: SubjectPattern,
        in range: Range<Sequence>,
        for use: SubjectScan.Use,
        _ slot: GroupSlot,
        visit: @escaping (SubjectMessages) -> Void,
        completion: @escaping Completion
    ) {
        guard pattern.isValid else { return completion(.success(slot)) }
        let walk = Walk(groups[slot], shard.now + Self.timeout, completion)
        walk.scan = (SubjectScan(pattern: pattern.bytes, for: use), range, visit)
        begin(walk, most: shard.work.isExhausted ? Self.tinyStep : Self.firstStep)
    }

    /// Waits a moment for the subject index, if the topic has one or is small enough to get one.
    func awaitCheapIndex(_ slot: GroupSlot, completion: @escaping Completion) {
        guard groups[slot].topic.liveMessages > 0, hasPlace(in: groups[slot].account) else {
            return completion(.success(slot))
        }
        groups.askForIndexIfSmall(slot)
        groups.markActive(slot)
        begin(Walk(groups[slot], shard.now + Self.optionalTimeout, completion), most: 0)
    }

    func sweep() {
        let current = walks
        walks = []
        var steps = Self.stepsPerSweep
        var ended: [(Walk, Result<GroupSlot, APIError>)] = []
        var advanced: [Walk] = []
        for walk in current {
            if let result = advance(walk, most: steps > 0 ? SubjectScan.stepMax : 0) {
                ended.append((walk, result))
                guard steps > 0, walk.scan != nil, shard.work.isExhausted else { continue }
                steps = 0
                shard.requestSweep()
                continue
            }
            let slot = groups.slotOfGroup[walk.group]
            guard steps > 0, let slot, groups[slot].topic.isIndexComplete else {
                walks.append(walk)
                continue
            }
            advanced.append(walk)
            steps -= 1
            shard.requestSweep()
        }
        walks += advanced
        for (walk, result) in ended { walk.completion(result) }
    }

    private func hasPlace(in account: AccountName) -> Bool {
        shard.tenancy.admitsPlace(
            own: walks.count { $0.account == account },
            used: walks.count,
            limit: Self.walksMax,
            in: account
        )
    }

    private func begin(_ walk: Walk, most: Int) {
        if let result = advance(walk, most: most) { return walk.completion(result) }
        guard hasPlace(in: walk.account) else {
            return walk.completion(.failure(.tooManyRequests))
        }
        walks.append(walk)
        shard.requestSweep()
    }

    /// Looks at up to `most` subjects, and returns the walk's result if it has ended.
    private func advance(_ walk: Walk, most: Int) -> Result<GroupSlot, APIError>? {
        guard let slot = groups.slotOfGroup[walk.group] else { return .failure(.streamNotFound) }
        let group = groups[slot]
        guard group.isLeader else { return .failure(.unavailable) }
        let isLate = walk.deadline <= shard.now
        guard var scan = walk.scan else {
            return group.topic.isIndexComplete || !group.topic.wantsIndex || isLate
                ? .success(slot) : nil
        }
        guard !group.configuration.isRestoring else { return .failure(.streamOffline) }
        guard !group.topic.isIndexTooLarge else {
            shard.budgets.noteRefusal(by: .subjectMemory)
            return .failure(.insufficientResources)
        }
        groups.askForIndex(slot)
        if most > 0 {
            let steps = scan.position.advance(
                in: group.topic,
                scan.range,
                most: most,
                visit: scan.visit
            )
            shard.work.charge(steps: steps)
        }
        walk.scan = scan
        return scan.position.isDone ? .success(slot) : isLate ? .failure(.unavailable) : nil
    }
}
