package import WiberBase
import WiberRaft
package import WiberTime
import WiberTopic
package import WiberWire

/// Connects ``NodeClock`` to the peers and the groups (docs/invariants.md, "Log time").
extension ShardCore {
    /// How long an outlier lets the other replicas try before it campaigns: two more timeouts.
    private static let outlierPatience = Instant.Span.milliseconds(1_600)

    /// Recomputes cluster time, once per heartbeat interval.
    func updateClock() {
        let voters = groups[Self.metaSlot].raft?.configuration.voters ?? []
        let changed = clock.update(
            selfID: selfID,
            voters: voters.isEmpty ? presentPeers.map(\.id) : voters.map(\.node),
            newestStored: groups.lazy.map(\.topic.newestTime).max() ?? .zero
        ) { place(of: $0) == nil }
        for node in changed {
            let name = node == selfID ? configuration.nodeName : name(of: node)
            let status = clock.status(of: node, named: name)
            let offset = status.reading.map { "\($0.clusterOffset / 1_000_000)" } ?? "unknown"
            trace(
                status.state == .warn || status.state == .outlier ? .warning : .info,
                "clock state changed",
                [("node", name), ("state", status.state.rawValue), ("offset_ms", offset)]
            )
        }
    }

    // MARK: A topic's time

    /// The earliest timestamp for a topic's next message.
    func messageTime(_ slot: Int) -> Timestamp { clock.timestamp(for: topicClock(slot)) }

    /// The time for an entry without messages.
    ///
    /// In a topic, it advances only by elapsed time. A wrong clock therefore reaches a topic only
    /// through a publish to it, and never through an election or a restart.
    func logTime(_ slot: Int) -> Timestamp {
        let now = agingTime(of: askTopic(slot) { $0.newestTime }, slot)
        return slot == Self.metaSlot ? now : min(now, topicClock(slot).time(at: time.now))
    }

    /// The time against which the oldest message ages.
    ///
    /// Later messages age at least as fast.
    func expiryTime(_ slot: Int) -> Timestamp {
        if Mutant.expiryByWallClock.isOn { return time.wall }
        return agingTime(of: askTopic(slot) { $0.frontTime } ?? .zero, slot)
    }

    func agingTime(of stamp: Timestamp, _ slot: Int) -> Timestamp {
        clock.agingTime(of: stamp, in: topicClock(slot))
    }

    /// Deletes the messages whose time to live is over, and returns their number.
    func expireMessages(_ slot: Int) -> Int {
        guard groups[slot].topic.deadlineCount > 0 else { return 0 }
        let topic = topicClock(slot)
        let latest = agingTime(of: groups[slot].topic.newestTime, slot)
        return groups[slot].topic.expireMessages(at: latest) { [clock] stamp in
            clock.agingTime(of: stamp, in: topic)
        }
    }

    /// Brings a topic's clock up to date with its log.
    @discardableResult
    func topicClock(_ slot: Int) -> TopicClock {
        let newest = askTopic(slot) { $0.newestTime }
        let group = groups[slot]
        group.clock.follow(newest, at: time.now)
        return group.clock
    }

    /// Merges the end of a topic's log into the node's logical clocks.
    func mergeLogEnd(_ slot: Int) {
        let tail = groups[slot].topic.tail
        clock.merge(LogicalTime(hlc: tail.lastTime, lamport: tail.nextLamport &- 1))
        topicClock(slot)
    }

    /// The logical clocks of a committed message.
    ///
    /// For a duplicate whose original has left memory, these are the topic's newest values, which
    /// order later publishes after the original just as well.
    func stamp(of sequence: Sequence, _ slot: Int) -> LogicalTime {
        if case .chunk(let chunk) = place(of: sequence, slot, byteBudget: 1),
            let stamp = chunk.logicalTime(of: sequence)
        {
            return stamp
        }
        let end = groups[slot].topic.committed
        return LogicalTime(hlc: end.lastTime, lamport: end.nextLamport &- 1)
    }

    /// Raises the alarm for timestamps in the future, and writes a time entry that is due.
    func sweepTime(_ slot: Int) {
        guard groups[slot].raft != nil, slot != Self.metaSlot else { return }
        let lead = clock.lead(of: topicClock(slot))
        if groups[slot].clock.setAlarm(lead != nil), let lead {
            let seconds = lead.nanoseconds / 1_000_000_000
            trace(
                .error,
                "topic timestamps are ahead of cluster time; check the clocks with `wiber time`",
                [("topic", groups[slot].configuration.name), ("ahead_seconds", "\(seconds)")]
            )
        }
        guard isTimeEntryDue(slot) else { return }
        seal(slot)  // The open chunk may have a newer event time.
        guard isTimeEntryDue(slot), let raft = groups[slot].raft else { return }
        let entry = EntryID(index: raft.lastIndex.next, term: raft.currentTerm)
        let (id, now) = (groups[slot].id, logTime(slot))
        propose(slot, groups[slot].topic.control(.time, [], group: id, entry: entry, wall: now))
    }

    private func isTimeEntryDue(_ slot: Int) -> Bool {
        guard let since = groups[slot].topic.awaitsTimeEntrySince, groups[slot].isLeader,
            groups[slot].raft?.refusal == nil, !groups[slot].configuration.isRestoring,
            shutdown == nil
        else { return false }
        return logTime(slot).rawValue >= since.rawValue &+ ReorderWindow.quietTime.nanoseconds
    }

    // MARK: Outliers

    /// Whether this node leaves an election to the others because its clock is an outlier.
    ///
    /// Consensus must not depend on clocks. The node therefore waits only if a voter with a good
    /// clock is up, and only before its first attempt.
    func abstains(_ slot: Int) -> Bool {
        guard clock.shuns(selfID), !groups[slot].isCampaigning else { return false }
        if let leader = groups[slot].leader, isUp(leader) { return false }
        let voters = groups[slot].raft?.configuration.voters ?? []
        let hasBetter = voters.contains { isUp($0) && !clock.shuns($0.node) }
        return hasBetter && time.now < raftDeadlines[slot] + Self.outlierPatience
    }

    /// Hands this node's leaderships to nodes with good clocks, if its own is an outlier.
    func handOverAsOutlier() {
        guard clock.shuns(selfID), nextHandover <= time.now else { return }
        nextHandover = time.now + .seconds(1)
        for slot in groups.indices where groups[slot].isLeader {
            guard let heir = heir(slot, among: groups[slot].members), !clock.shuns(heir.node)
            else { continue }
            step(slot, .transfer(to: heir))
        }
    }

    // MARK: Status

    /// The JSON of `/timez`.
    public func timeJSON() -> [UInt8] { timeStatus.json }

    package var timeStatus: TimeStatus {
        var status = clock.status(
            own: clock.status(of: selfID, named: configuration.nodeName),
            peers: presentPeers.filter { $0.id != selfID }.map { peer in
                clock.status(of: peer.id, named: peer.address.name)
            }
        )
        for slot in groups.indices where slot != Self.metaSlot && groups[slot].raft != nil {
            guard let lead = clock.lead(of: topicClock(slot)) else { continue }
            status.topicsAhead.append((groups[slot].configuration.name, lead))
        }
        return status
    }

    // MARK: Inspection by the simulator

    /// Whether a majority has confirmed cluster time since this node started.
    package var isClockConfirmed: Bool { clock.isConfirmed }

    /// The range that contains the true time; `nil` until a majority has been measured.
    package var clusterTimeBounds: ClosedRange<Timestamp>? { clock.bounds }

    /// The measurement of a node's system clock; `nil` without a recent probe.
    package func clockReading(of node: NodeID) -> ClockReading? { clock.reading(of: node) }
}
