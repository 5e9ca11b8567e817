package import WiberBase
package import WiberPeerProtocol
package import WiberTime

/// A node's cluster clock and logical clocks (docs/time.md).
///
/// All methods work at the time of the last ``read(_:)``.
///
/// The numbers and flags that every turn uses skip the dynamic exclusivity check
/// (docs/design/publishing.md#fixed-costs).
package final class NodeClock {
    /// The delay of an event from which input counts as having waited in the sockets.
    static var standstillMin: Instant.Span { .milliseconds(200) }
    /// The time that the node gets to read such input.
    private static var catchUpTime: Instant.Span { .milliseconds(250) }

    private var cluster: ClusterClock
    /// This and ``isConfirmed`` are cached, because a call on `cluster` copies all of it.
    private let policy: ClockSettings.Policy
    /// Whether a majority has confirmed cluster time since this node started.
    @exclusivity(unchecked) package private(set) var isConfirmed = false
    private var logical = LogicalClock()
    private var now: Instant
    /// Cluster time at `now`.
    @exclusivity(unchecked) package private(set) var estimate: Timestamp
    /// Frames whose hybrid logical clock was too far ahead to be merged.
    private(set) var farFutureCount: UInt64 = 0
    /// When the process last began to stand still, and until when input may be that old.
    private var standstill: (start: Timestamp, caughtUpAt: Instant) = (.zero, .zero)

    init(settings: ClockSettings, time: ShardTime) {
        cluster = ClusterClock(settings: settings, now: time.now, wall: time.wall)
        policy = settings.policy
        now = time.now
        estimate = cluster.estimate(at: now)
    }

    // MARK: Measuring

    /// Advances to the time of the next event.
    func read(_ time: ShardTime) {
        now = time.now
        cluster.read(now: now, wall: time.wall)
        refresh()
    }

    /// Notes that the process has stood still since the last ``read(_:)``.
    func noteStandstill(until end: Instant) { standstill = (estimate, end + Self.catchUpTime) }

    private func refresh() {
        func read(_ cluster: inout ClusterClock) -> (Timestamp, Bool) {
            (cluster.estimate(at: now), cluster.isConfirmed)
        }
        (estimate, isConfirmed) = read(&cluster)
    }

    /// Sets the kernel's maximum error for the system clock; `nil` if it is not synchronized.
    package func setKernelError(_ error: Instant.Span?) { cluster.kernelError = error }

    /// Adds this node's part of a probe to a heartbeat.
    package func fill(_ heartbeat: inout Heartbeat) {
        heartbeat.clockError = cluster.error.nanoseconds
        heartbeat.clusterTime = cluster.isConfirmed ? estimate : .zero
    }

    /// Measures a peer's clock with the probe in its heartbeat.
    package func receive(_ heartbeat: Heartbeat, from node: NodeID) {
        let probe = ClockProbe(
            incarnation: heartbeat.incarnation,
            echo: Instant(nanoseconds: heartbeat.echo),
            echoAge: Instant.Span(nanoseconds: heartbeat.echoAge),
            sentAt: Instant(nanoseconds: heartbeat.sentAt),
            wall: heartbeat.wall,
            error: Instant.Span(nanoseconds: heartbeat.clockError),
            clusterTime: heartbeat.clusterTime
        )
        cluster.receive(probe, from: node, at: now)
        refresh()
    }

    /// Recomputes cluster time, and returns the nodes whose state changed.
    package func update(
        selfID: NodeID,
        voters: [NodeID],
        newestStored: @autoclosure () -> Timestamp,
        hasLeft: (NodeID) -> Bool
    ) -> [NodeID] {
        cluster.configure(selfID: selfID, voters: voters)
        cluster.forgetPeers(where: hasLeft)
        if !cluster.isConfirmed { cluster.noteStored(newestStored()) }
        cluster.update(at: now)
        refresh()
        return cluster.takeChanges()
    }

    // MARK: Logical clocks

    /// The clocks for a frame to another node.
    package func tick() -> LogicalTime {
        // An unconfirmed estimate is only this node's system clock, which must not spread.
        logical.tick(at: isConfirmed ? estimate : logical.latest.hlc)
    }

    /// Returns the time of a local event, which precedes all events that hear of it on other nodes.
    package func stampEvent() -> Timestamp { isConfirmed ? tick().hlc : estimate }

    /// Returns the time at which a client's input has reached this machine.
    ///
    /// Just after a standstill, that is its start (docs/design/publishing.md#late-readings).
    package func stampReceipt() -> Timestamp {
        now < standstill.caughtUpAt ? standstill.start : stampEvent()
    }

    /// Merges the clocks of frames from another node.
    package func merge(received stamp: LogicalTime) {
        var stamp = stamp
        if Mutant.lamportNotMerged.isOn { stamp.lamport = 0 }
        logical.merge(lamport: stamp.lamport)
        if Mutant.hlcNotMerged.isOn { return }
        if !logical.merge(hlc: stamp.hlc, at: estimate), cluster.isConfirmed { farFutureCount += 1 }
    }

    /// Merges values that this node has stored, or that a client has seen.
    package func merge(_ stamp: LogicalTime) {
        logical.merge(lamport: stamp.lamport)
        logical.merge(hlc: stamp.hlc, at: estimate)
    }

    /// The highest values of the logical clocks so far.
    var latest: LogicalTime { logical.latest }
    /// The Lamport value for the next local event.
    package var nextLamport: UInt64 { logical.nextLamport }
    /// The highest values that `Wiber-After` and `Wiber-Lamport` may have.
    package var clientLimit: LogicalTime { logical.clientLimit(at: estimate) }

    // MARK: Topics

    /// The earliest timestamp for a topic's next message.
    package func timestamp(for topic: TopicClock) -> Timestamp {
        guard topic.lead(over: estimate, at: now) == nil else { return topic.time(at: now) }
        return logical.nextTimestamp(at: estimate)
    }

    /// The time against which a message with this timestamp ages.
    package func agingTime(of stamp: Timestamp, in topic: TopicClock) -> Timestamp {
        cluster.agingTime(of: stamp, in: topic, at: now)
    }

    /// How far a topic's timestamps are in the future; `nil` if they are not known to be.
    package func lead(of topic: TopicClock) -> Instant.Span? {
        isConfirmed ? topic.lead(over: estimate, at: now) : nil
    }

    // MARK: Policy

    /// Whether publishes may be admitted.
    ///
    /// Just after a start, they wait for the first probes.
    package func isReady(electedAt: Instant?) -> Bool {
        isConfirmed || cluster.isReady(at: now, electedAt: electedAt ?? now)
    }

    /// Whether a node should not lead because of its clock.
    package func isUnfitToLead(_ node: NodeID) -> Bool {
        policy != .observe && cluster.state(of: node) == .outlier
    }

    /// Whether the strict policy forbids this node to stamp messages.
    package func refusesPublishes(as selfID: NodeID) -> Bool {
        policy == .strict && (cluster.quality != .synchronized || isUnfitToLead(selfID))
    }

    // MARK: Status

    /// The range that contains the true time; `nil` until a majority has been measured.
    package var bounds: ClosedRange<Timestamp>? {
        cluster.quality == .unsynchronized ? nil : cluster.bounds(at: now)
    }

    /// The measurement of a node's system clock; `nil` without a recent probe.
    package func reading(of node: NodeID) -> ClockReading? { cluster.reading(of: node, at: now) }

    /// The state of one node's clock, for status pages.
    package func status(of node: NodeID, named name: String) -> TimeStatus.Node {
        TimeStatus.Node(
            name: name,
            state: cluster.state(of: node),
            reading: cluster.reading(of: node, at: now)
        )
    }

    /// The state of all clocks, for `/timez` and metrics.
    package func status(own: TimeStatus.Node, peers: [TimeStatus.Node]) -> TimeStatus {
        TimeStatus(own: own, peers: peers, clock: cluster, latest: logical.latest, at: now)
    }
}
