package import WiberBase
import WiberLog
import WiberRaft
import WiberShard
import WiberStorage
package import WiberWire

/// Exchanges heartbeats with the other nodes, and judges their health.
///
/// Beats between nodes, none a group (docs/invariants.md, "Heartbeats"), and the failure detector
/// that they feed.
package final class FailureDetector {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let peers: PeerTable
    private let links: PeerTransport
    unowned var delegate: (any TransportDelegate)?

    package private(set) var nextHeartbeat = Instant.zero
    private var counters = Counters()

    private struct Counters {
        var heartbeatsReceived: UInt64 = 0
    }

    init(_ lower: TransportDependencies, _ peers: PeerTable, _ links: PeerTransport) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        self.peers = peers
        self.links = links
    }

    package func sendHeartbeat(to place: Int) {
        let last = peers[place].lastHeartbeat
        var heartbeat = Heartbeat(
            incarnation: log.store.superblock.incarnation,
            sentAt: shard.now.nanoseconds,
            wall: shard.time.wall,
            isDiskStalled: disk.isStalled,
            formation: delegate?.formationStage ?? .none,
            level: delegate?.featureLevel ?? .base,
            echo: last?.sentAt ?? 0,
            echoAge: last.map { shard.now.since($0.heardAt).nanoseconds } ?? 0
        )
        shard.clock.fill(&heartbeat)
        links.send(.heartbeat(heartbeat), to: place)
    }

    package func receive(_ heartbeat: Heartbeat, from node: NodeID) {
        guard let place = peers.index(of: node) else { return }
        peers[place].lastHeartbeat = (heartbeat.sentAt, shard.now)
        shard.clock.receive(heartbeat, from: node)
        if peers[place].formation != heartbeat.formation {
            peers[place].formation = heartbeat.formation
            delegate?.peerEligibilityChanged()  // Its store may be registered now.
        }
        delegate?.peerAnnounced(heartbeat.level)
        peers.liveness.setDiskStalled(heartbeat.isDiskStalled, for: node)
        if heartbeat.isDiskStalled {
            shard.diskPace.noteBusy(at: shard.now)
        } else if let since = peers[place].stalledSince {
            shard.diskPace.noteFinished(
                after: (shard.now + shard.limits.diskStall).since(since),
                at: shard.now
            )
        }
        peers[place].stalledSince =
            heartbeat.isDiskStalled ? peers[place].stalledSince ?? shard.now : nil
        counters.heartbeatsReceived += 1
        let sent = Instant(nanoseconds: heartbeat.echo)
        guard heartbeat.echo > 0, sent <= shard.now else { return }
        let elapsed = shard.now.since(sent).nanoseconds
        guard heartbeat.echoAge <= elapsed else { return }
        let sample = elapsed - heartbeat.echoAge
        let trip = Instant.Span(nanoseconds: sample)
        peers[place].shortestTrip = min(peers[place].shortestTrip ?? trip, trip)
        let before = peers[place].roundTrip?.nanoseconds ?? sample
        peers[place].roundTrip = Instant.Span(nanoseconds: (before / 8) * 7 + sample / 8)
    }

    private func judgePeers() {
        for place in peers.indices where peers[place].id != shard.selfID && peers[place].isPresent {
            judgeDisk(place)
            let silence = peers[place].lastHeard.map { shard.now.since($0) }
            if let silence, silence <= .milliseconds(400) { continue }
            let isDead = (silence ?? shard.now.since(shard.startedAt)) > .seconds(5)
            if peers[place].health == .alive { peers.setHealth(.suspect, place) }
            if isDead, peers[place].health == .suspect { peers.setHealth(.dead, place) }
        }
    }

    /// Topics on their way to a node that has had no room for long go elsewhere.
    private func judgeDisk(_ place: Int) {
        let isStuck =
            peers[place].stalledSince.map { shard.now.since($0) > shard.limits.stuckAfter } ?? false
        guard peers[place].isStuck != isStuck else { return }
        peers[place].isStuck = isStuck
        delegate?.peerEligibilityChanged()
    }

    /// Sends a heartbeat on every open link, and updates the health of all peers.
    package func runRound() {
        if log.isLogJobOverdue {
            peers.liveness.ownDiskStalledAt = shard.now
            shard.diskPace.noteBusy(at: shard.now)
        }
        sendHeartbeats()
        judgePeers()
    }

    /// Whether a round of heartbeats is due. If so, the next one is scheduled.
    package func takeDueRound() -> Bool {
        guard nextHeartbeat <= shard.now else { return false }
        nextHeartbeat = shard.now + shard.limits.heartbeatInterval
        return true
    }

    /// Sends the next heartbeats at the end of this turn.
    package func requestRound() { nextHeartbeat = shard.now }

    /// Sends a heartbeat on every open link at once.
    package func sendHeartbeats() {
        for place in peers.indices where peers[place].openLink != nil { sendHeartbeat(to: place) }
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_peer_beats_received_total",
                "Heartbeats received.",
                counters.heartbeatsReceived
            )
        ]
    }
}
