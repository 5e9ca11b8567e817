public import WiberBase

/// The time on which a majority of the voters agree (docs/time.md,
/// docs/design/time.md#the-median-clock).
///
/// 1. The estimate advances by the monotonic clock, and moves only when a majority of the voters
/// shows that it is wrong. A minority of wrong clocks therefore cannot move it beyond the good ones.
///
/// 2. Expiry uses a time that a majority of the voters has reached (docs/design/time.md#log-time).
///
/// 3. Consensus never reads this clock.
public struct ClusterClock {
    /// How long a newly started node waits for agreement before it assigns timestamps anyway.
    private static let agreementWait = Instant.Span.seconds(1)
    /// A clock that moves by more than this, in nanoseconds, causes an update at once.
    private static let stepMin: Int64 = 1_000_000

    /// The policy and the assumed errors.
    public let settings: ClockSettings
    /// The system clock's maximum error according to the kernel; `nil` if it reports none.
    public var kernelError: Instant.Span?
    /// How well cluster time is known.
    public private(set) var quality = ClockQuality.unsynchronized
    /// Whether a majority has confirmed the estimate since this node started.
    public private(set) var isConfirmed = false

    private let startedAt: Instant
    private var selfID = NodeID.zero
    private var voters: [NodeID] = []
    private var peers: [PeerClock] = []
    private var ownState = ClockStateFilter()
    private var changes: [NodeID] = []
    private var steps = ClockSteps()
    private var newestStored = Timestamp.zero
    private var firstMajorityAt: Instant?
    /// Offsets from the monotonic clock, in nanoseconds: see ``ClockRange``.
    private var systemOffset: Int64
    private var estimateOffset: Int64
    private var measured: Measurement?

    /// The result of the last update that had enough clocks.
    private struct Measurement {
        var bounds: ClockRange
        var reached: Int64
        var at: Instant
    }

    /// Creates a clock that follows the system clock until a majority is measured.
    public init(settings: ClockSettings, now: Instant, wall: Timestamp) {
        self.settings = settings
        startedAt = now
        systemOffset = wall.offset(at: now)
        estimateOffset = systemOffset
    }

    // MARK: Input

    /// Records a reading of this node's monotonic and system clocks.
    public mutating func read(now: Instant, wall: Timestamp) {
        let offset = wall.offset(at: now)
        let hasStepped = abs(offset - systemOffset) > Self.stepMin
        systemOffset = offset
        if hasStepped { update(at: now) }
    }

    /// Records a probe that arrived from `node` at `now`.
    public mutating func receive(_ probe: ClockProbe, from node: NodeID, at now: Instant) {
        // An earlier echo belongs to this node's previous process, whose monotonic clock may have
        // had another origin.
        guard probe.echo >= startedAt, probe.echo > .zero else { return }
        if !peers.contains(where: { $0.node == node }) { peers.append(PeerClock(node: node)) }
        guard let peerIndex = peers.firstIndex(where: { $0.node == node }) else { return }
        let before = peers[peerIndex].systemClock(at: now, settings)
        peers[peerIndex].add(probe, at: now, settings)
        guard let after = peers[peerIndex].systemClock(at: now, settings) else { return }
        if before.map({ $0.distance(to: after) > Self.stepMin }) ?? true { update(at: now) }
    }

    /// Sets this node's number and the nodes whose clocks count.
    public mutating func configure(selfID: NodeID, voters: [NodeID]) {
        self.selfID = selfID
        self.voters = voters
    }

    /// Forgets the nodes that have left the cluster.
    public mutating func forgetPeers(where hasLeft: (NodeID) -> Bool) {
        peers.removeAll { hasLeft($0.node) }
    }

    /// Sets the newest timestamp on this node's disk, which decides between clocks that disagree.
    ///
    /// It matters only until ``isConfirmed``.
    public mutating func noteStored(_ timestamp: Timestamp) { newestStored = timestamp }

    /// Recomputes cluster time and the states.
    ///
    /// Call it once per heartbeat interval.
    public mutating func update(at now: Instant) {
        var clocks: [ClockRange] = []
        var claims: [ClockRange] = []
        for voter in voters {
            guard let (clock, error) = systemClock(of: voter, at: now) else { continue }
            clocks.append(clock)
            claims.append(clock.widened(by: error))
        }
        let majority = voters.count / 2 + 1
        guard clocks.count >= majority else { return holdOver(at: now) }
        let median = clocks.median(of: majority)
        let hull = claims.hull(of: majority)
        var bounds = claims.median(of: majority)
        // With a voter missing, a wrong clock could narrow the hull until it excludes the truth.
        if let hull, clocks.count == voters.count { bounds = hull }
        moveEstimate(into: median, of: clocks, at: now)
        firstMajorityAt = firstMajorityAt ?? now
        measured = Measurement(bounds: bounds, reached: median.low, at: now)
        quality = hull == nil ? .disputed : .synchronized
        let isSharp = median.width <= ClockLimits.warningOffset
        updateStates(against: isSharp ? median : ClockRange(estimateOffset), hull: hull, at: now)
    }

    private mutating func moveEstimate(
        into median: ClockRange,
        of clocks: [ClockRange],
        at now: Instant
    ) {
        let before = estimateOffset
        let mayHaveStamped = firstMajorityAt != nil && isReady(at: now)
        if !isConfirmed, let peerTime = peerClusterTime(at: now) {
            estimateOffset = peerTime.middle
            isConfirmed = true
        } else if !isConfirmed, median.width <= ClockLimits.outlierOffset {
            estimateOffset = systemOffset
            isConfirmed = true
        } else if !isConfirmed {
            estimateOffset = earliestPlausible(of: clocks, at: now) ?? median.high
        }
        estimateOffset = median.clamp(estimateOffset)
        guard mayHaveStamped else { return }
        steps.record(from: Timestamp(offset: before, at: now), to: estimate(at: now))
    }

    private mutating func holdOver(at now: Instant) {
        if !isConfirmed, let peerTime = peerClusterTime(at: now) {
            let bounds = peerTime.widened(by: ClockLimits.outlierOffset)
            estimateOffset = peerTime.middle
            measured = Measurement(bounds: bounds, reached: bounds.low, at: now)
            isConfirmed = true
        }
        if measured == nil {
            // A minority of the nodes can still elect the leader of a topic.
            let earlier = peers.compactMap { $0.systemClock(at: now, settings) }
                .filter { systemOffset - $0.high > ClockLimits.outlierOffset }
            estimateOffset = earliestPlausible(of: earlier, at: now) ?? systemOffset
        }
        quality = measured == nil ? .unsynchronized : .holdover
        updateStates(against: nil, hull: nil, at: now)
    }

    /// The earliest clock that is not behind the stored timestamps, for when none has a majority.
    ///
    /// A timestamp in the future would stay in its topic, and raise all later ones.
    private func earliestPlausible(of clocks: [ClockRange], at now: Instant) -> Int64? {
        let floor = newestStored.subtracting(ClockLimits.leadMax).offset(at: now)
        return clocks.map(\.low).filter { $0 >= floor }.min()
    }

    private func peerClusterTime(at now: Instant) -> ClockRange? {
        peers.lazy.compactMap { $0.clusterTime(at: now) }.first
    }

    private func systemClock(of node: NodeID, at now: Instant) -> (ClockRange, error: Int64)? {
        guard node != selfID else { return (ClockRange(systemOffset), Int64(error.nanoseconds)) }
        guard let peer = peers.first(where: { $0.node == node }) else { return nil }
        return peer.systemClock(at: now, settings).map { ($0, peer.error) }
    }

    // MARK: States

    private mutating func updateStates(
        against truth: ClockRange?,
        hull: ClockRange?,
        at now: Instant
    ) {
        let truth = isConfirmed ? truth : nil
        let own = measuredState(of: selfID, truth, hull, now)
        if ownState.update(own, at: now) { changes.append(selfID) }
        for peerIndex in peers.indices {
            let state = measuredState(of: peers[peerIndex].node, truth, hull, now)
            if peers[peerIndex].state.update(state, at: now) {
                changes.append(peers[peerIndex].node)
            }
        }
    }

    private func measuredState(
        of node: NodeID,
        _ truth: ClockRange?,
        _ hull: ClockRange?,
        _ now: Instant
    ) -> ClockState {
        guard let truth, let (clock, error) = systemClock(of: node, at: now) else {
            return .unsynchronized
        }
        let offset = clock.distance(to: truth)
        let isFar = offset > ClockLimits.warningOffset
        let missesHull = hull.map { clock.distance(to: $0) > error } ?? false
        if offset > ClockLimits.outlierOffset || isFar && missesHull { return .outlier }
        return isFar || missesHull ? .warn : .ok
    }

    /// The state of a node's clock, as this node sees it.
    public func state(of node: NodeID) -> ClockState {
        guard node != selfID else { return ownState.current }
        return peers.first { $0.node == node }?.state.current ?? .unsynchronized
    }

    /// Returns the nodes whose state changed since the last call.
    public mutating func takeChanges() -> [NodeID] {
        defer { changes.removeAll() }
        return changes
    }

    // MARK: Output

    /// The maximum error of this node's system clock.
    public var error: Instant.Span {
        let claimed = kernelError ?? settings.assumedError
        return Instant.Span(nanoseconds: min(claimed.nanoseconds, ClockLimits.errorMax))
    }

    /// Whether the node may assign timestamps, because a majority agreed or a second has passed.
    ///
    /// A node that started alone can win an election before its first probes return. Until it has
    /// measured a majority, the wait therefore restarts at `electedAt`.
    public func isReady(at now: Instant, electedAt: Instant = .zero) -> Bool {
        isConfirmed || now.since(firstMajorityAt ?? max(startedAt, electedAt)) >= Self.agreementWait
    }

    /// The best estimate of cluster time.
    ///
    /// It can step backward.
    public func estimate(at now: Instant) -> Timestamp {
        Timestamp(offset: estimateOffset, at: now)
    }

    /// The range that contains the true time, if a majority of the clocks is as accurate as
    /// claimed.
    public func bounds(at now: Instant) -> ClosedRange<Timestamp> {
        let range =
            measured.map { $0.bounds.widened(by: settings.drift(over: now.since($0.at))) }
            ?? ClockRange(systemOffset).widened(by: Int64(error.nanoseconds))
        let earliest = Timestamp(offset: min(range.low, estimateOffset), at: now)
        return earliest...Timestamp(offset: max(range.high, estimateOffset), at: now)
    }

    /// The time against which a message with timestamp `stamp` ages; zero while none is known.
    ///
    /// This is a time that a majority has reached, less any forward steps of cluster time since the
    /// message was stored. A message that was stamped in the future ages by its topic's clock.
    /// The result never falls as `stamp` rises.
    public func agingTime(of stamp: Timestamp, in topic: TopicClock, at now: Instant) -> Timestamp {
        guard let measured else { return .zero }
        let drift = settings.drift(over: now.since(measured.at))
        let reached = Timestamp(offset: measured.reached - drift, at: now)
        let estimate = estimate(at: now)
        let topicTime = topic.time(for: stamp, at: now)
        guard stamp <= estimate.adding(ClockLimits.leadMax) else { return topicTime }
        // With a voter missing, one slow clock holds `reached` back. Expiry then uses a time that
        // both the topic's clock and the estimate, minus its largest error, have passed.
        let passed = steps.discount(estimate, for: stamp)
            .subtracting(UInt64(ClockLimits.outlierOffset))
        return max(steps.discount(reached, for: stamp), min(passed, topicTime))
    }

    /// Measures a node's system clock; `nil` without a recent probe.
    public func reading(of node: NodeID, at now: Instant) -> ClockReading? {
        guard let (clock, _) = systemClock(of: node, at: now) else { return nil }
        return ClockReading(
            offset: clock.middle - systemOffset,
            bound: (clock.width + 1) / 2,
            clusterOffset: clock.middle - estimateOffset,
            roundTrip: peers.first { $0.node == node }?.roundTrip
        )
    }
}

/// A measurement of one node's system clock.
///
/// Values are in nanoseconds.
public struct ClockReading: Equatable, Sendable {
    /// The measured clock minus this node's system clock, as of the last heartbeat.
    public var offset: Int64
    /// The maximum difference between the true offset and ``offset``.
    public var bound: Int64
    /// The measured clock minus cluster time.
    public var clusterOffset: Int64
    /// The round trip of the last probe; `nil` for this node.
    public var roundTrip: Instant.Span?
}
