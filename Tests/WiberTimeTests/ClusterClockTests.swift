import Testing
import WiberBase
import WiberTime

@Suite("Cluster clock")
struct ClusterClockTests {
    typealias Peer = ClockLab.Peer
    static let millisecond = ClockLab.millisecond
    static let year = 365 * ClockLab.day

    private func settled(_ peers: [Peer] = [Peer(), Peer()]) -> ClockLab {
        var lab = ClockLab(peers: peers)
        lab.run(milliseconds: 500)
        return lab
    }

    @Test func `the true offset is within the bound, with drift and one-sided delay`() throws {
        var random = RandomSource(seed: 1)
        var lab = ClockLab(peers: [Peer(skew: 3_000_000, drift: 900), Peer(drift: -900)])
        for _ in 0..<2_000 {
            lab.delays = (.random(in: 2_000_000...9_000_000, using: &random), 20_000)
            lab.run(milliseconds: 50)
            for place in 0..<2 {
                let node = NodeID(UInt64(place + 2))
                let reading = try #require(lab.clock.reading(of: node, at: lab.now))
                #expect(abs(reading.offset - lab.offset(ofPeer: place)) <= reading.bound)
            }
        }
    }

    @Test func `a round trip of 200 µs gives a bound under 200 µs`() throws {
        let lab = settled()
        #expect(try #require(lab.clock.reading(of: NodeID(2), at: lab.now)).bound < 200_000)
        #expect(lab.clock.quality == .synchronized)
        #expect(lab.clock.bounds(at: lab.now).contains(lab.trueTime))
    }

    @Test(arguments: [year, -year, 300 * millisecond], [true, false])
    func `one wrong clock of three moves nothing, from the moment that it steps`(
        step: Int64,
        isOwn: Bool
    ) {
        var lab = settled()
        let stamp = lab.trueTime
        if isOwn { lab.ownSkew = step } else { lab.peers[0].skew = step }
        lab.pass(Self.millisecond.magnitude)
        for _ in 0..<5 {
            #expect(abs(lab.error) < Self.millisecond)
            #expect((-Self.millisecond...0).contains(lab.agingError(of: stamp)))
            lab.run(milliseconds: 50)
        }
        let states = (1...3).map { lab.clock.state(of: NodeID($0)) }
        #expect(states == (isOwn ? [.outlier, .ok, .ok] : [.ok, .outlier, .ok]))
    }

    @Test(arguments: [year, -year])
    func `with one node down, a wrong clock does not move the estimate`(step: Int64) {
        var lab = settled()
        lab.peers[1].isUp = false
        lab.run(milliseconds: 2_000)
        lab.ownSkew = step
        lab.run(milliseconds: 2_000)
        #expect(lab.clock.quality == .disputed)
        #expect(abs(lab.error) < Self.millisecond)
        #expect(lab.agingError(of: Timestamp(1)) <= 0)
    }

    @Test(arguments: [year, -year])
    func `a node that starts with a wrong clock takes a peer's cluster time`(skew: Int64) {
        var lab = ClockLab(ownSkew: skew, peers: [Peer(knowsClusterTime: true), Peer(isUp: false)])
        #expect(!lab.clock.isReady(at: lab.now))
        lab.run(milliseconds: 50)
        #expect(lab.clock.isReady(at: lab.now))
        #expect(abs(lab.error) < Self.millisecond)
    }

    @Test(arguments: [year, -year])
    func `the log decides between two clocks that never agreed`(skew: Int64) {
        var lab = ClockLab(ownSkew: skew, peers: [Peer(), Peer(isUp: false)])
        lab.clock.noteStored(Timestamp(lab.trueTime.rawValue - 60_000_000_000))
        lab.run(milliseconds: 500)
        #expect(!lab.clock.isReady(at: lab.now))
        lab.run(milliseconds: 1_000)
        #expect(lab.clock.isReady(at: lab.now))
        #expect(abs(lab.error) < Self.millisecond)
    }

    @Test func `a fast clock and a topic in the future do not age an earlier message`() {
        var lab = ClockLab(ownSkew: Self.year, peers: [Peer(), Peer(isUp: false)])
        let (stamp, future) = (lab.trueTime, Timestamp(lab.trueTime.rawValue + Self.year.magnitude))
        var topic = TopicClock()
        topic.follow(future, at: lab.now)
        lab.clock.noteStored(future)
        lab.run(milliseconds: 2_000)
        #expect(lab.clock.agingTime(of: stamp, in: topic, at: lab.now) <= lab.trueTime)
    }

    @Test func `clocks that all disagree give their median`() {
        let lab = settled([Peer(skew: 5 * ClockLab.second), Peer(skew: 9 * ClockLab.second)])
        #expect(lab.clock.quality == .disputed)
        #expect(abs(lab.error - 5 * ClockLab.second) < Self.millisecond)
        #expect(abs(lab.agingError(of: Timestamp(1)) - 5 * ClockLab.second) < Self.millisecond)
    }

    @Test func `without peers, time advances by the monotonic clock`() {
        var lab = settled()
        let stamp = lab.trueTime
        for place in 0..<2 { lab.peers[place].isUp = false }
        lab.run(milliseconds: 2_000)
        lab.ownSkew = Self.year
        lab.run(milliseconds: 60_000)
        #expect(lab.clock.quality == .holdover)
        #expect(lab.clock.state(of: NodeID(1)) == .unsynchronized)
        #expect(abs(lab.error) < Self.millisecond)
        #expect((-100 * Self.millisecond...0).contains(lab.agingError(of: stamp)))
    }

    @Test func `a peer that reboots is measured afresh`() throws {
        var lab = settled()
        lab.peers[0] = Peer(skew: 4 * Self.millisecond, incarnation: 2, uptime: 0)
        lab.run(milliseconds: 50)
        let reading = try #require(lab.clock.reading(of: NodeID(2), at: lab.now))
        #expect(abs(reading.offset - 4 * Self.millisecond) <= reading.bound)
    }

    @Test func `a state needs three heartbeats to worsen and ten seconds to clear`() {
        var lab = settled()
        _ = lab.clock.takeChanges()
        lab.peers[0].skew = Self.year
        lab.run(milliseconds: 50)
        lab.peers[0].skew = 0
        lab.run(milliseconds: 500)
        #expect(lab.clock.takeChanges().isEmpty)
        lab.peers[0].skew = 30 * Self.millisecond
        lab.run(milliseconds: 150)
        #expect(lab.clock.state(of: NodeID(2)) == .warn)
        lab.peers[0].skew = 0
        lab.run(milliseconds: 9_900)
        #expect(lab.clock.state(of: NodeID(2)) == .warn)
        lab.run(milliseconds: 200)
        #expect(lab.clock.state(of: NodeID(2)) == .ok)
        #expect(lab.clock.takeChanges() == [NodeID(2), NodeID(2)])
    }

    @Test func `a single node's step does not age the messages stored before it`() {
        var lab = ClockLab(peers: [])
        lab.run(milliseconds: 500)
        let before = lab.trueTime
        lab.ownSkew = Self.year
        lab.run(milliseconds: 50)
        let after = lab.clock.estimate(at: lab.now)
        lab.run(milliseconds: 5_000)
        #expect(lab.error == Self.year)
        #expect(abs(lab.agingError(of: before)) < Self.millisecond)
        #expect(abs(lab.agingError(of: after) - Self.year) < Self.millisecond)
        lab.ownSkew = 0
        lab.run(milliseconds: 50)
        #expect(abs(lab.agingError(of: before)) < Self.millisecond)
    }

    @Test func `no probe can cause a trap or move cluster time`() {
        var random = RandomSource(seed: 2)
        var lab = settled()
        for round in 0..<5_000 {
            let now = lab.now.nanoseconds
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
            lab.clock.receive(probe, from: NodeID(2), at: lab.now)
            lab.clock.update(at: lab.now)
            _ = lab.clock.reading(of: NodeID(2), at: lab.now)
            #expect(abs(lab.error) < Self.millisecond)
            if round.isMultiple(of: 10) { lab.run(milliseconds: 50) }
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
