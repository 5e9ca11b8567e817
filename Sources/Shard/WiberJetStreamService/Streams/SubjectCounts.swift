import WiberBase
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Counts the subjects of topics whose index is not wholly in memory, when clients ask.
///
/// A count reads all of a topic's index files. A topic therefore has one count at a time, whose
/// result stays valid until its messages change.
final class SubjectCounts {
    /// The result that a request accepts.
    enum Need {
        /// The last count of a large topic, even if the topic has changed since.
        case recent
        /// A current count, or none if that takes long.
        case exactIfQuick
        /// A current count, even if that takes long.
        case exact
    }

    /// Figures that change whenever a message is stored or deleted.
    private struct Version: Equatable {
        let next: Sequence
        let messages: UInt64
    }

    private struct Finished {
        let count: Int
        let version: Version
        let duration: Instant.Span
        let end: Instant

        /// Whether the count costs so little that every request may have its own.
        var isCheap: Bool { count <= 100_000 && duration < .seconds(1) }

        /// Whether polling may cause another count, which then takes a tenth of the time at most.
        func hasRested(at now: Instant) -> Bool {
            now.since(end).nanoseconds / 9 >= duration.nanoseconds
        }
    }

    private struct Waiter {
        let group: GroupID
        let account: AccountName
        let deadline: Instant
        /// The answer at the deadline.
        let fallback: Int?
        /// Whether the count that is under way is recent enough.
        var isCovered: Bool
        let completion: (Int?) -> Void
    }

    /// The time for which a count may delay a response, well below the timeout of most clients.
    private static let waitMax = Instant.Span.milliseconds(1_500)
    private static let waitersMax = 256

    private let shard: ShardContext
    private let groups: GroupTable
    private let scans: SubjectScans
    private var finished: [GroupID: Finished] = [:]
    private var running: [GroupID: (version: Version, start: Instant)] = [:]
    private var waiters: [Waiter] = []

    init(_ lower: JetStreamDependencies, _ scans: SubjectScans) {
        shard = lower.shard
        groups = lower.replicas.groups
        self.scans = scans
    }

    /// Calls `completion` with the topic's number of subjects, or with `nil` if it is unknown.
    func count(_ slot: GroupSlot, _ need: Need, completion: @escaping (Int?) -> Void) {
        let (group, account, version) = (groups[slot].id, groups[slot].account, version(slot))
        let last = finished[group]
        guard last?.version != version else { return completion(last?.count) }
        let fallback = need == .recent ? last?.count : nil
        guard let deadline = deadline(for: need, in: group), hasPlace(in: account) else {
            if last?.hasRested(at: shard.now) != false { begin(slot) }
            return completion(fallback)
        }
        let waiter = Waiter(
            group: group,
            account: account,
            deadline: deadline,
            fallback: fallback,
            isCovered: running[group]?.version == version || need == .recent && last == nil,
            completion: completion
        )
        waiters.append(waiter)
        begin(slot)
    }

    /// Answers the requests that have waited long enough.
    func sweep() {
        for waiter in takeWaiters({ $0.deadline <= shard.now }) {
            waiter.completion(waiter.fallback)
        }
    }

    /// The time until which a request waits for a count, or `nil` if it does not wait.
    private func deadline(for need: Need, in group: GroupID) -> Instant? {
        let isQuick: Bool
        switch need {
        case .exact: return shard.now + IndexDeadline.readTimeMax
        case .exactIfQuick: isQuick = finished[group].map { $0.duration < Self.waitMax } ?? true
        case .recent: isQuick = finished[group]?.isCheap ?? true
        }
        let isOverdue = running[group].map { $0.start + Self.waitMax <= shard.now } ?? false
        return isQuick && !isOverdue ? shard.now + Self.waitMax : nil
    }

    /// Starts a count, unless one is under way.
    private func begin(_ slot: GroupSlot) {
        let group = groups[slot].id
        guard running[group] == nil else { return }
        running[group] = (version(slot), shard.now)
        for index in waiters.indices where waiters[index].group == group {
            waiters[index].isCovered = true
        }
        var count = 0
        let scan = SubjectScan(pattern: Array(">".utf8), for: .newest)
        scans.run(scan, in: .zero..<Sequence(.max), within: nil, slot) { _ in
            count += 1
            return true
        } completion: { [unowned self] result in
            finish(group, count: count, result)
        }
    }

    private func finish(_ group: GroupID, count: Int, _ result: Result<GroupSlot, APIError>) {
        guard let run = running.removeValue(forKey: group), case .success(let slot) = result else {
            for waiter in takeWaiters({ $0.group == group }) { waiter.completion(waiter.fallback) }
            return
        }
        if finished.count > 2 * groups.slotOfGroup.count {
            finished = finished.filter { groups.slotOfGroup[$0.key] != nil }
        }
        finished[group] = Finished(
            count: count,
            version: run.version,
            duration: shard.now.since(run.start),
            end: shard.now
        )
        for waiter in takeWaiters({ $0.group == group && $0.isCovered }) {
            waiter.completion(count)
        }
        if waiters.contains(where: { $0.group == group }) { begin(slot) }
    }

    private func takeWaiters(_ isDue: (Waiter) -> Bool) -> [Waiter] {
        let due = waiters.filter(isDue)
        if !due.isEmpty { waiters.removeAll(where: isDue) }
        return due
    }

    private func version(_ slot: GroupSlot) -> Version {
        groups.withTopic(slot) { Version(next: $0.appliedNextSequence, messages: $0.liveMessages) }
    }

    private func hasPlace(in account: AccountName) -> Bool {
        shard.tenancy.admitsPlace(
            own: waiters.count { $0.account == account },
            used: waiters.count,
            limit: Self.waitersMax,
            in: account
        )
    }
}
