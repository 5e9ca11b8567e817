import WiberBase
import WiberTopic

/// Topics in which nothing happens cost next to nothing, however many there are: a sweep looks at those in
/// which something happened within the last second, and at a tenth of the others.
extension ShardCore {
    private static let wakefulness = Instant.Span.seconds(1)

    /// Something happens in a topic, or goes on by time: each sweep looks at it for a second.
    func wake(_ slot: Int) { awakeUntil[slot] = time.now + Self.wakefulness }

    /// Something happens that may matter to any topic.
    func wakeAll() { for slot in groups.indices { wake(slot) } }

    func isAwake(_ slot: Int) -> Bool { awakeUntil[slot] >= time.now }

    /// Goes on with each topic whose turn it is.
    func sweepTopics() {
        topicSweeps &+= 1
        for slot in groups.indices where isAwake(slot) || (slot &+ topicSweeps).isMultiple(of: 10) {
            expireOutbox(slot)
            expireReads(slot)
            giveRoomBack(slot)
            advancePurges(slot)
            sweepRollups(slot)
            sweepRetention(slot)
            sweepTime(slot)
            sweepMove(slot)
            sweepIdle(slot)
            takeUp(slot)
            reportTopic(slot)
            if isBusy(slot) { wake(slot) }
        }
    }

    /// Whether a topic has something to do at each sweep, also if nothing happens to it.
    private func isBusy(_ slot: Int) -> Bool {
        let isWaitedFor =
            !groups[slot].outbox.isEmpty || !groups[slot].reads.isEmpty
            || !groups[slot].purges.isEmpty || !groups[slot].erasures.isEmpty
            || groups[slot].importTask != nil
        return isWaitedFor || groups[slot].configuration.deleteAfterIdle != nil
            || groups[slot].configuration.isArchived
            || groups[slot].isLeader && askTopic(slot) { $0.isBusy || $0.tail.awaitsTimeEntry }
    }
}
