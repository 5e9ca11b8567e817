import Testing
import WiberBase
import WiberTime

@Suite("Cluster clock")
struct ClusterClockTests {
    typealias Peer = ClockHarness.Peer
    static let millisecond = ClockHarness.millisecond
    static let year = 365 * ClockHarness.day

    private func settled(_ peers: [Peer] = [Peer(), Peer()]) -> ClockHarness {
        var harness = ClockHarness(peers: peers)
        harness.run(milliseconds: 500)
        return harness
    }

    @Test func `the true offset is within the bound, with drift and one-sided delay`() throws {
        var random = RandomSource(seed: 1)
        var harness = ClockHarness(peers: [Peer(skew: 3_000_000, drift: 900), Peer(drift: -900)])
        for _ in 0..<2_000 {
            harness.delays = (.random(in: 2_000_000...9_000_000, using: &random), 20_000)
            harness.run(milliseconds: 50)
            for peerIndex in 0..<2 {
                let node = NodeID(UInt64(peerIndex + 2))
                let reading = try #require(harness.clock.reading(of: node, at: harness.now))
                #expect(abs(reading.offset - harness.offset(ofPeer: peerIndex)) <= reading.bound)
            }
        }
    }

    @Test func `a round trip of 200 µs gives a bound under 200 µs`() throws {
        let harness = settled()
        #expect(try #require(harness.clock.reading(of: NodeID(2), at: harness.now)).bound < 200_000)
        #expect(harness.clock.quality == .synchronized)
        #expect(harness.clock.bounds(at: harness.now).contains(harness.trueTime))
    }

    @Test(arguments: [year, -year, 300 * millisecond], [true, false])
    func `one wrong clock of three moves nothing, from the moment that it steps`(
        step: Int64,
        isOwn: Bool
    ) {
        var harness = settled()
        let stamp = harness.trueTime
        if isOwn { harness.ownSkew = step } else { harness.peers[0].skew = step }
        harness.pass(Self.millisecond.magnitude)
        for _ in 0..<5 {
            #expect(abs(harness.error) < Self.millisecond)
            #expect((-Self.millisecond...0).contains(harness.agingError(of: stamp)))
            harness.run(milliseconds: 50)
        }
        let states = (1...3).map { harness.clock.state(of: NodeID($0)) }
        #expect(states == (isOwn ? [.outlier, .ok, .ok] : [.ok, .outlier, .ok]))
    }

    @Test(arguments: [year, -year])
    func `with one node down, a wrong clock does not move the estimate`(step: Int64) {
        var harness = settled()
        harness.peers[1].isUp = false
        harness.run(milliseconds: 2_000)
        harness.ownSkew = step
        harness.run(milliseconds: 2_000)
        #expect(harness.clock.quality == .disputed)
        #expect(abs(harness.error) < Self.millisecond)
        #expect(harness.agingError(of: Timestamp(1)) <= 0)
    }

    @Test(arguments: [year, -year])
    func `a node that starts with a wrong clock takes a peer's cluster time`(skew: Int64) {
        var harness = ClockHarness(
            ownSkew: skew,
            peers: [Peer(knowsClusterTime: true), Peer(isUp: false)]
        )
        #expect(!harness.clock.isReady(at: harness.now))
        harness.run(milliseconds: 50)
        #expect(harness.clock.isReady(at: harness.now))
        #expect(abs(harness.error) < Self.millisecond)
    }

    @Test(arguments: [year, -year])
    func `the log decides between two clocks that never agreed`(skew: Int64) {
        var harness = ClockHarness(ownSkew: skew, peers: [Peer(), Peer(isUp: false)])
        harness.clock.noteStored(Timestamp(harness.trueTime.rawValue - 60_000_000_000))
        harness.run(milliseconds: 500)
        #expect(!harness.clock.isReady(at: harness.now))
        harness.run(milliseconds: 1_000)
        #expect(harness.clock.isReady(at: harness.now))
        #expect(abs(harness.error) < Self.millisecond)
    }

    @Test func `a fast clock and a topic in the future do not age an earlier message`() {
        var harness = ClockHarness(ownSkew: Self.year, peers: [Peer(), Peer(isUp: false)])
        let (stamp, future) = (
            harness.trueTime, Timestamp(harness.trueTime.rawValue + Self.year.magnitude)
        )
        var topic = TopicClock()
        topic.follow(future, at: harness.now)
        harness.clock.noteStored(future)
        harness.run(milliseconds: 2_000)
        #expect(harness.clock.agingTime(of: stamp, in: topic, at: harness.now) <= harness.trueTime)
    }

    @Test func `clocks that all disagree give their median`() {
        let harness = settled([
            Peer(skew: 5 * ClockHarness.second), Peer(skew: 9 * ClockHarness.second),
        ])
        #expect(harness.clock.quality == .disputed)
        #expect(abs(harness.error - 5 * ClockHarness.second) < Self.millisecond)
        #expect(
            abs(harness.agingError(of: Timestamp(1)) - 5 * ClockHarness.second) < Self.millisecond
        )
    }

    @Test func `without peers, time advances by the monotonic clock`() {
        var harness = settled()
        let stamp = harness.trueTime
        for peerIndex in 0..<2 { harness.peers[peerIndex].isUp = false }
        harness.run(milliseconds: 2_000)
        harness.ownSkew = Self.year
        harness.run(milliseconds: 60_000)
        #expect(harness.clock.quality == .holdover)
        #expect(harness.clock.state(of: NodeID(1)) == .unsynchronized)
        #expect(abs(harness.error) < Self.millisecond)
        #expect((-100 * Self.millisecond...0).contains(harness.agingError(of: stamp)))
    }

    @Test(arguments: [(year, 0), (0, -year)] as [(Int64, Int64)])
    func `a minority that starts with one wrong clock uses the other`(own: Int64, peer: Int64) {
        let absent = [Peer](repeating: Peer(isUp: false), count: 3)
        var harness = ClockHarness(ownSkew: own, peers: [Peer(skew: peer)] + absent)
        harness.clock.noteStored(harness.trueTime)
        harness.run(milliseconds: 1_000)
        #expect(harness.clock.quality == .unsynchronized)
        #expect(abs(harness.error) < Self.millisecond)
    }

    @Test func `a peer that reboots is measured afresh`() throws {
        var harness = settled()
        harness.peers[0] = Peer(skew: 4 * Self.millisecond, incarnation: 2, uptime: 0)
        harness.run(milliseconds: 50)
        let reading = try #require(harness.clock.reading(of: NodeID(2), at: harness.now))
        #expect(abs(reading.offset - 4 * Self.millisecond) <= reading.bound)
    }

    @Test func `a state needs three heartbeats to worsen and ten seconds to clear`() {
        var harness = settled()
        _ = harness.clock.takeChanges()
        harness.peers[0].skew = Self.year
        harness.run(milliseconds: 50)
        harness.peers[0].skew = 0
        harness.run(milliseconds: 500)
        #expect(harness.clock.takeChanges().isEmpty)
        harness.peers[0].skew = 30 * Self.millisecond
        harness.run(milliseconds: 150)
        #expect(harness.clock.state(of: NodeID(2)) == .warn)
        harness.peers[0].skew = 0
        harness.run(milliseconds: 9_900)
        #expect(harness.clock.state(of: NodeID(2)) == .warn)
        harness.run(milliseconds: 200)
        #expect(harness.clock.state(of: NodeID(2)) == .ok)
        #expect(harness.clock.takeChanges() == [NodeID(2), NodeID(2)])
    }

    @Test func `a single node's step does not age the messages stored before it`() {
        var harness = ClockHarness(peers: [])
        harness.run(milliseconds: 500)
        let before = harness.trueTime
        harness.ownSkew = Self.year
        harness.run(milliseconds: 50)
        let after = harness.clock.estimate(at: harness.now)
        harness.run(milliseconds: 5_000)
        #expect(harness.error == Self.year)
        #expect(abs(harness.agingError(of: before)) < Self.millisecond)
        #expect(abs(harness.agingError(of: after) - Self.year) < Self.millisecond)
        harness.ownSkew = 0
        harness.run(milliseconds: 50)
        #expect(abs(harness.agingError(of: before)) < Self.millisecond)
    }

    @Test func `no probe can cause a trap or move cluster time`() {
        var random = RandomSource(seed: 2)
        var harness = settled()
        for round in 0..<5_000 {
            let now = harness.now.nanoseconds
            func value() -> UInt64 {
                let values = [
                    0, 1, now, now - 1_000, 1 << 58, 1 << 62, 1 << 63, .max, random.next(),
                ]
                return values[Int(random.next() % UInt64(values.count))]
            }
            let probe = ClockProbe(
                incarnation: value(),
                echo: Instant(nanoseconds: value()),
                echoAge: Instant.Span(nanoseconds: value()),
                sentAt: Instant(nanoseconds: value()),
                wall: Timestamp(value()),
                error: Instant.Span(nanoseconds: value()),
                clusterTime: Timestamp(value())
            )
            harness.clock.receive(probe, from: NodeID(2), at: harness.now)
            harness.clock.update(at: harness.now)
            _ = harness.clock.reading(of: NodeID(2), at: harness.now)
            #expect(abs(harness.error) < Self.millisecond)
            if round.isMultiple(of: 10) { harness.run(milliseconds: 50) }
        }
    }
}

@Suite("Logical clocks")
struct LogicalClockTests {
    private let now = Timestamp(1_767_225_600_000_000_000)

    @Test func `both clocks rise past what they have seen`() {
        var clock = LogicalClock()
        let seen = Timestamp(now.rawValue + 400_000_000)
        clock.merge(hlc: seen, at: now)
        clock.merge(lamport: 41)
        #expect(clock.tick(at: now) == LogicalTime(hlc: seen.next, lamport: 42))
    }

    @Test func `implausible values are ignored`() {
        var clock = LogicalClock()
        let isMerged = clock.merge(hlc: Timestamp(now.rawValue + 2_000_000_000), at: now)
        clock.merge(lamport: .max)
        #expect(!isMerged)
        #expect(clock.tick(at: now) == LogicalTime(hlc: now, lamport: 1))
    }

    @Test func `the hybrid clock returns from the future with cluster time`() {
        var clock = LogicalClock()
        _ = clock.tick(at: Timestamp(2 * now.rawValue))
        #expect(clock.tick(at: now) == LogicalTime(hlc: now, lamport: 2))
    }
}
