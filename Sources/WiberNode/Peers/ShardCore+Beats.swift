import WiberBase
import WiberLog
import WiberRaft
import WiberWire

/// Beats between nodes, none a group (docs/invariants.md, "Heartbeats"), and the failure detector
/// that they feed.
extension ShardCore {
    /// Everything that depends on time and not on an event.
    func runTimers() {
        let now = time.now
        if nextBeat <= now {
            nextBeat = now + limits.beatInterval
            updateClock()
            if isLogJobOverdue {
                liveness.ownDiskStalledAt = now
                diskPace.noteBusy(at: now)
            }
            for place in peers.indices where peers[place].openLane != nil { sendBeat(to: place) }
            judgePeers()
            // A node that rests should not be woken twice for what can be done at once.
            if nextSweep <= now + .milliseconds(25) { nextSweep = now }
        }
        if nextSweep <= now {
            nextSweep = now + .milliseconds(hasWork ? 20 : 100)
            dialPeers()
            sweep()
        } else if nextDial <= now {
            dialPeers()
        }
        if sealAt <= now, sealDeadline <= now { store.seal() }
        if nextRaftDeadline <= now { runRaftDeadlines() }
    }

    /// The most campaigns that begin in 10 ms, and as many for topics in which somebody waits: thousands
    /// that lose their leaders at once would otherwise keep each other from getting new ones.
    private static let campaignsAtOnce = 16

    private func runRaftDeadlines() {
        nextRaftDeadline = .distantFuture
        var campaigns = 0
        var awaited = 0
        // Each node begins at another topic, so that they do not run against each other.
        let first = min(nextCampaign ?? groups.count / max(1, peers.count) * ownPlace, groups.count)
        nextCampaign = nil
        for slots in [first..<groups.count, 0..<first] {
            for slot in slots where raftDeadlines[slot] != .distantFuture {
                let deadline = raftDeadlines[slot]
                let mayStart = deadline <= time.now && mayCampaign && !abstains(slot)
                if deadline <= time.now, groups[slot].isLeader {
                    step(slot, .deadline)
                } else if mayStart, campaigns < Self.campaignsAtOnce {
                    step(slot, .deadline)
                    guard groups[slot].isCampaigning else { continue }
                    campaigns += 1
                    nextCampaign = slot + 1
                } else if mayStart, awaited < Self.campaignsAtOnce, isAwaited(slot) {
                    step(slot, .deadline)
                    awaited += 1
                } else {
                    nextRaftDeadline = min(
                        nextRaftDeadline,
                        max(deadline, time.now + .milliseconds(10))
                    )
                }
            }
        }
    }

    /// Whether a client of this node waits for the topic's next leader.
    private func isAwaited(_ slot: Int) -> Bool {
        !groups[slot].outbox.isEmpty || !groups[slot].reads.isEmpty
    }

    /// This node's place in `peers`.
    private var ownPlace: Int { max(0, min(Int(selfID.rawValue), peers.count) - 1) }

    private var hasWork: Bool {
        !retrySlots.isEmpty || !unaskedReads.isEmpty || !waitingRelays.isEmpty
            || !repairs.isEmpty || !wounds.isEmpty || isRewriting || isErasing || !pulls.isEmpty
            || hasWaitingOffers
            || !pendingTopics.isEmpty || !messageReads.isEmpty
            || joining != nil || shutdown != nil || holdsRequests
    }

    /// Goes on with what waits for somebody (``hasWork``), and at times with everything else.
    private func sweep() {
        for slot in retrySlots.sorted() { markDirty(slot) }
        retrySlots.removeAll(keepingCapacity: true)
        takePostponed()
        releaseRequests()
        resumeStalled()
        sweepRoutes()
        retryReads()
        retryRelays()
        sweepRepairs()
        retryRecoveries()
        sweepWounds()
        publishLoad.note(store.appendedBytes, at: time.now)
        catchUpPace.sweep(at: time.now)
        sweepOffers()
        sweepPulls()
        sweepErasures()
        sweepRewrites()
        expireForwards()
        expirePendingTopics()
        for slot in groups.indices where isAwake(slot) && !groups[slot].outbox.isEmpty {
            markDirty(slot)
        }
        sweepSubjects()
        sweepMessageReads()
        if nextTopicSweep <= time.now {
            nextTopicSweep = time.now + .milliseconds(100)
            sweepAll()
        }
        handOver()
        handOverAsOutlier()
        finishJoining()
        advanceLameDuck()
        advanceShutdown()
    }

    /// Goes on with what nobody waits for, ten times a second.
    private func sweepAll() {
        // At a start one file of the log may get more than memory is to hold, and then never be full.
        if store.isOverBudget, !hasFlushJob { store.flushAll() }
        learnTopics()
        sweepScrub()
        sweepAdmin()
        sweepBackups()
        sweepArchiving()
        sweepDepartures()
        sweepTopics()
        sweepMembers()
        sweepTags()
        sweepSessions()
        sweepGreetings()
        checkDiskQuota()
        compareNodes()
    }

    /// When a log that rests says where it ends, so that nothing before that can pass for a torn
    /// tail (docs/invariants.md, "Torn writes"); once after the last write.
    var sealDeadline: Instant {
        !hasLogJob && askStore { $0.needsSeal } ? logJobSince + limits.sealAfter : .distantFuture
    }

    /// The connection to the peer port that has been open longest without a valid HELLO.
    public var oldestUnidentifiedPeer: ConnectionID? {
        incoming.filter { $0.value.node == nil }.keys.min { $0.rawValue < $1.rawValue }
    }

    /// Closes connections whose handshake is overdue, allowing more time after a slow dial.
    private func sweepGreetings() {
        let limit = Instant.Span.seconds(5)
        for place in peers.indices {
            if case .greeting(let connection, let since) = peers[place].lane,
                time.now.since(since) > max(limit, since.since(peers[place].nextDial).scaled(by: 2))
            {
                emit(.close(connection, reason: "no reply to HELLO"))
            }
        }
        for connection in incoming.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let lane = incoming[connection], lane.node == nil,
                time.now.since(lane.since) > limit
            else { continue }
            drop(connection, "no HELLO within 5 s")
        }
    }

    func sendBeat(to place: Int) {
        let last = peers[place].lastBeat
        var beat = Beat(
            incarnation: store.superblock.incarnation,
            sentAt: time.now.nanoseconds,
            wall: time.wall,
            isDiskStalled: isDiskStalled,
            formation: formation,
            level: level,
            echo: last?.sentAt ?? 0,
            echoAge: last.map { time.now.since($0.heardAt).nanoseconds } ?? 0
        )
        clock.fill(&beat)
        sendFrame(.beat(beat), to: place)
    }

    var isDiskStalled: Bool { fullDisk != nil || isLogJobOverdue }
    private var isLogJobOverdue: Bool {
        hasLogJob && time.now.since(logJobSince) > limits.diskStall
    }

    func receiveBeat(_ beat: Beat, from node: NodeID) {
        guard let place = place(of: node) else { return }
        peers[place].lastBeat = (beat.sentAt, time.now)
        clock.receive(beat, from: node)
        if peers[place].formation != beat.formation {
            peers[place].formation = beat.formation
            mustDecideMeta = true  // Its store may be entered now.
            markDirty(ShardCore.metaSlot)
        }
        noteLevel(beat.level)
        liveness.setDiskStalled(beat.isDiskStalled, for: node)
        if beat.isDiskStalled {
            diskPace.noteBusy(at: time.now)
        } else if let since = peers[place].stalledSince {
            diskPace.noteFinished(after: (time.now + limits.diskStall).since(since), at: time.now)
        }
        peers[place].stalledSince =
            beat.isDiskStalled ? peers[place].stalledSince ?? time.now : nil
        counters.beatsReceived += 1
        let sent = Instant(nanoseconds: beat.echo)
        guard beat.echo > 0, sent <= time.now else { return }
        let elapsed = time.now.since(sent).nanoseconds
        guard beat.echoAge <= elapsed else { return }
        let sample = elapsed - beat.echoAge
        let trip = Instant.Span(nanoseconds: sample)
        peers[place].shortestTrip = min(peers[place].shortestTrip ?? trip, trip)
        let before = peers[place].roundTrip?.nanoseconds ?? sample
        peers[place].roundTrip = Instant.Span(nanoseconds: (before / 8) * 7 + sample / 8)
    }

    /// Something fresh came from a node.
    func heard(_ node: NodeID) {
        guard let place = place(of: node) else { return }
        peers[place].lastHeard = time.now
        liveness[node] = time.now
        if peers[place].health != .alive { setHealth(.alive, place) }
    }

    private func judgePeers() {
        for place in peers.indices where peers[place].id != selfID && peers[place].isPresent {
            judgeDisk(place)
            let silence = peers[place].lastHeard.map { time.now.since($0) }
            if let silence, silence <= .milliseconds(400) { continue }
            let isDead = (silence ?? time.now.since(startedAt)) > .seconds(5)
            if peers[place].health == .alive { setHealth(.suspect, place) }
            if isDead, peers[place].health == .suspect { setHealth(.dead, place) }
        }
    }

    /// Topics on their way to a node that has had no room for long go elsewhere.
    private func judgeDisk(_ place: Int) {
        let isStuck =
            peers[place].stalledSince.map { time.now.since($0) > limits.stuckAfter } ?? false
        guard peers[place].isStuck != isStuck else { return }
        peers[place].isStuck = isStuck
        mustDecideMeta = true
        markDirty(ShardCore.metaSlot)
    }

    func setHealth(_ health: PeerHealth, _ place: Int) {
        guard peers[place].health != health else { return }
        peers[place].health = health
        peers[place].healthSince = clock.estimate
        wakeAll()  // Reports say which replicas are well.
        if health != .suspect {
            // What waits for a node that can hold a topic may go on, or must go elsewhere.
            mustDecideMeta = true
            markDirty(ShardCore.metaSlot)
        }
        trace(
            health == .alive ? .info : .warning,
            "node health changed",
            [("node", peers[place].address.name), ("state", health.rawValue)]
        )
    }
}
