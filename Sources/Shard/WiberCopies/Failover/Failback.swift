import WiberBackup
import WiberBase
import WiberCluster
import WiberDelivery
import WiberJetStream
import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Lets the topics that a cluster already has give way to those of its primary
/// (docs/design/standby.md#roles-and-epochs).
///
/// A log that the primary has continued becomes a standby topic as it is. Any other topic is
/// *saved*: it is renamed, its successor copies the shared messages from it, and it keeps the rest.
final class Failback {
    typealias Completion = (PrimaryFailure?) -> Void

    private let context: CopyContext
    private let groups: GroupTable
    private let local: LocalClient
    private let account: AccountName

    /// The saved topics that are not counted yet, by their former names.
    private var seeds: [ByteString: Group] = [:]

    init(_ account: AccountName, _ context: CopyContext, _ local: LocalClient) {
        self.account = account
        self.context = context
        self.local = local
        groups = context.lower.replicas.groups
    }

    private var role: AccountRole { context.lower.cluster.meta.state.role(of: account) }

    /// Returns the saved topic from which a new standby topic can copy, if there is one.
    func seed(for name: ByteString, history: UniqueID) -> GroupID? {
        seeds[name].flatMap {
            $0.configuration.successor?.fork.history == history ? $0.id : nil
        }
    }

    /// Returns whether a topic of this cluster may give way to the primary's without an operator.
    func mayReplace(_ slot: GroupSlot) -> Bool {
        let role = role
        guard role.version > 0 else { return false }
        let topic = groups[slot].configuration
        let isUnused =
            context.lower.cluster.reports.current(slot)?.next == Sequence(1)
            && !topic.stream.hasDelayQueue
        return topic.history != nil || role.replacer == role.followed || isUnused
    }

    /// Compares a topic with the primary's outline, and then continues or saves it.
    func replace(_ slot: GroupSlot, with primary: FetchedOutline, completion: @escaping Completion)
    {
        let role = role
        let group = groups[slot].id
        let topic = groups[slot].configuration
        var successor = TopicConfiguration.Successor(name: topic.name)
        guard let history = topic.history else {
            return local.commit(.save(group, successor), after: role, completion: completion)
        }
        var query = ExportRequest()
        if topic.isFrozen { query.frozenSince = role.version }
        local.fetchOutline(of: topic.name, query, context.shard.work) { [unowned self] result in
            let own: FetchedOutline
            do throws(PrimaryFailure) { own = try result.get() } catch { return completion(error) }
            guard own.head.identity == history else {
                return completion(PrimaryFailure(.unavailable))
            }
            let ours = [TopicConfiguration.Fork(history: history, end: own.end), topic.fork]
            let end = Self.sharedEnd(of: ours, and: primary)
            let lacking = primary.live.subtracting(own.live).subtracting([end..<Sequence(.max)])
            var isContinued =
                end == own.end && lacking.isEmpty
                && topic.dedupKey == primary.head.configuration?.dedupKey
            if Mutant.divergedLogContinued.isOn { isContinued = true }
            if topic.isFrozen, isContinued {
                return local.commit(
                    .adopt(group, history: primary.head.identity),
                    after: role,
                    completion: completion
                )
            }
            successor.fork = TopicConfiguration.Fork(history: primary.head.identity, end: end)
            let usable = [min(own.head.sequences.lowerBound, end)..<end].subtracting(lacking)
            successor.ranges = Self.longest(usable)
            local.commit(.save(group, successor), after: role, completion: completion)
        }
    }

    /// Returns the first sequence at which two logs can differ.
    private static func sharedEnd(
        of ours: [TopicConfiguration.Fork?],
        and primary: FetchedOutline
    ) -> Sequence {
        let theirs = [
            TopicConfiguration.Fork(history: primary.head.identity, end: primary.end),
            primary.head.configuration?.fork,
        ]
        var end = Sequence.zero
        for case let own? in ours {
            for case let other? in theirs where other.history == own.history {
                end = max(end, min(own.end, other.end, primary.end))
            }
        }
        return end
    }

    private static func longest(_ ranges: [Range<Sequence>]) -> [Range<Sequence>] {
        func length(_ range: Range<Sequence>) -> UInt64 {
            range.upperBound.rawValue - range.lowerBound.rawValue
        }
        return ranges.sorted { length($0) > length($1) }.prefix(
            TopicConfiguration.Successor.rangesMax
        ).sorted { $0.lowerBound < $1.lowerBound }
    }

    // MARK: Saved topics

    /// Returns a round's steps for the topics among `inert` that are saved, or that the primary lacks.
    func steps(for inert: [Group], listed: Set<ByteString>) -> [StepRunner.Step] {
        seeds = [:]
        var steps: [StepRunner.Step] = []
        for group in inert {
            let topic = group.configuration
            if let successor = topic.successor {
                seeds[successor.name] = group
                steps.append { [unowned self] in
                    trim(group, for: successor, isListed: listed.contains(successor.name), $0)
                }
            } else if topic.isFrozen, !listed.contains(topic.name) {
                // Nothing tells a topic that the primary has deleted from one that never reached it.
                let action = FailoverCommand.Action.save(group.id, .init(name: topic.name))
                steps.append { [unowned self, role] done in
                    local.commit(action, after: role) { _ in done() }
                }
            }
        }
        return steps
    }

    /// The saved topics that are not counted yet.
    var uncounted: [Group] {
        context.lower.cluster.meta.state.topics(of: account)
            .filter { $0.configuration.successor != nil }
            .compactMap { groups.slotOfGroup[$0.group].map { groups[$0] } }
    }

    /// Deletes the shared messages that the successor has passed, and at last counts the others.
    private func trim(
        _ saved: Group,
        for successor: TopicConfiguration.Successor,
        isListed: Bool,
        _ done: @escaping () -> Void
    ) {
        let role = role
        var end = isListed ? successor.fork.end : .zero
        var passed = Sequence.zero
        if let slot = groups.slotOfName[TopicName(successor.name, in: account)] {
            if groups[slot].configuration.history != successor.fork.history { end = .zero }
            passed = min(end, context.lower.cluster.reports.current(slot)?.next ?? .zero)
        }
        var query = ExportRequest()
        query.frozenSince = role.version
        local.fetchOutline(of: saved.configuration.name, query, context.shard.work) {
            [unowned self] result in
            guard let outline = try? result.get() else { return done() }
            if outline.head.sequences.lowerBound < passed, passed <= outline.end {
                var page = OutlineBlock(sequences: passed..<outline.end)
                page.identity = outline.head.identity
                return local.apply(page.encoded, to: saved.id) { _ in done() }
            }
            guard passed == end else { return done() }
            var count = outline.live.sequenceCount
            if Mutant.divergedMessagesDropped.isOn { count = 0 }
            local.commit(.finishSaving(saved.id, count: count), after: role) { _ in done() }
        }
    }
}
