import WiberBase
import WiberMeta
import WiberRaft
import WiberTopic
import WiberWire

/// Topics that are deleted once nobody has published to them or followed them for long.
///
/// The meta log may take its time with that, and a leader must never store what a deletion that is on its
/// way would take. So it claims such a topic in the meta log before it stores anything, and the deletion
/// names that claim: whoever claims the topic later, in another term or after having asked for its end in
/// vain, makes it void.
extension ShardCore {
    /// The time between two words about clients that follow a topic.
    private static let useInterval = Instant.Span.seconds(1)
    /// The time between two words to meta about one topic.
    private static let claimInterval = Instant.Span.milliseconds(200)

    func sweepIdle(_ slot: Int) {
        guard let idle = groups[slot].configuration.deleteAfterIdle, groups[slot].id != .meta,
            shutdown == nil, !groups[slot].configuration.isRestoring
        else { return }
        if !groups[slot].subscribers.isEmpty { sayUse(slot) }
        guard groups[slot].isLeader, groups[slot].waiters.isEmpty, groups[slot].outbox.isEmpty,
            groups[slot].topic.isBuilderEmpty, isIdle(slot, for: idle)
        else { return }
        guard hasClaim(slot) else { return askForClaim(slot) }
        let command = MetaCommand.expireTopic(groups[slot].id, ownClaim(slot))
        groups[slot].claimRound &+= 1
        groups[slot].claimedAt = time.now
        trace(.info, "deleting idle topic", [("topic", groups[slot].configuration.name)])
        sendCommand(command.encoded, .meta)
    }

    // MARK: Claims

    /// Whether what this leader stores cannot be taken by a deletion that is on its way.
    func hasClaim(_ slot: Int) -> Bool {
        meta.topic(groups[slot].id)?.claim == ownClaim(slot)
    }

    /// Whether this node leads a topic that may end by itself, and must claim it first.
    func needsClaim(_ slot: Int) -> Bool {
        groups[slot].isLeader && groups[slot].configuration.deleteAfterIdle != nil
            && !hasClaim(slot)
    }

    func askForClaim(_ slot: Int) {
        guard groups[slot].claimedAt + Self.claimInterval <= time.now else { return }
        groups[slot].claimedAt = time.now
        let command = MetaCommand.claimTopic(groups[slot].id, ownClaim(slot))
        sendCommand(command.encoded, .meta)
    }

    /// Why a topic takes nothing without a claim.
    func unclaimedText(_ slot: Int) -> String {
        "Topic \(groups[slot].configuration.name) has delete_after_idle set, and its leader"
            + " cannot reach a majority of the meta group to keep it from expiring. The message"
            + " was not stored. Try again when more nodes are up."
    }

    private func ownClaim(_ slot: Int) -> TopicClaim {
        TopicClaim(term: groups[slot].raft?.currentTerm ?? .zero, round: groups[slot].claimRound)
    }

    // MARK: Use

    /// Tells the topic's leader that somebody follows it here.
    private func sayUse(_ slot: Int) {
        guard groups[slot].lastUse + Self.useInterval <= time.now else { return }
        groups[slot].lastUse = time.now
        guard !groups[slot].isLeader, let leader = groups[slot].leader,
            let place = place(of: leader), peers[place].openLane != nil
        else { return }
        sendFrame(.topicUse(groups[slot].id), to: place)
    }

    func noteUse(of group: GroupID) {
        guard let slot = slotOfGroup[group] else { return }
        groups[slot].lastUse = time.now
    }

    /// Whether nothing has happened for as long, by this leader's time and by log time.
    private func isIdle(_ slot: Int, for idle: UInt64) -> Bool {
        guard let elected = groups[slot].electedAt else { return false }
        let since = max(elected, groups[slot].lastUse)
        guard time.now.since(since).nanoseconds > idle else { return false }
        guard let last = groups[slot].lastMessageTime else { return true }
        let now = agingTime(of: last, slot)
        return now.rawValue > last.rawValue && now.rawValue - last.rawValue > idle
    }
}
