import WiberBase
import WiberTime

/// Node 1's cluster clock, with peers whose clocks and delays the test controls.
struct ClockHarness {
    struct Peer {
        /// The peer's system clock minus true time, in nanoseconds.
        var skew: Int64 = 0
        /// How much faster the peer's clocks run, in parts per million.
        var drift: Int64 = 0
        var isUp = true
        var incarnation: UInt64 = 1
        /// The peer's monotonic clock at true time zero.
        var uptime: UInt64 = 7_000_000_000
        var knowsClusterTime = false
    }

    static let epoch: Int64 = 1_767_225_600_000_000_000
    static let millisecond: Int64 = 1_000_000
    static let second: Int64 = 1_000_000_000
    static let day: Int64 = 86_400 * second

    /// True time, which is also node 1's monotonic clock.
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    var clock: ClusterClock
    var ownSkew: Int64
    /// Nodes 2, 3 and so on.
    var peers: [Peer]
    /// The delays to a peer and back, in nanoseconds.
    var delays: (out: UInt64, back: UInt64) = (100_000, 100_000)

    init(ownSkew: Int64 = 0, peers: [Peer]) {
        self.ownSkew = ownSkew
        self.peers = peers
        let wall = Timestamp(UInt64(Self.epoch + Int64(now.nanoseconds) + ownSkew))
        clock = ClusterClock(settings: ClockSettings(), now: now, wall: wall)
        clock.configure(selfID: NodeID(1), voters: (1...peers.count + 1).map { NodeID(UInt64($0)) })
    }

    var trueTime: Timestamp { Timestamp(UInt64(Self.epoch) + now.nanoseconds) }
    /// The estimate minus true time, in nanoseconds.
    var error: Int64 { error(of: clock.estimate(at: now)) }

    func error(of time: Timestamp) -> Int64 { Int64(time.rawValue) - Int64(trueTime.rawValue) }

    /// A peer's system clock minus true time, now.
    func offset(ofPeer peerIndex: Int) -> Int64 {
        peers[peerIndex].skew + Int64(now.nanoseconds) * peers[peerIndex].drift / 1_000_000
    }

    /// The aging time of a message with this timestamp, minus true time.
    func agingError(of stamp: Timestamp) -> Int64 {
        error(of: clock.agingTime(of: stamp, in: TopicClock(), at: now))
    }

    /// Exchanges heartbeats every 50 ms.
    mutating func run(milliseconds: Int) {
        for _ in 0..<milliseconds / 50 {
            let echo = now
            pass(50_000_000)
            for peerIndex in peers.indices where peers[peerIndex].isUp {
                clock.receive(
                    probe(from: peerIndex, echo: echo),
                    from: NodeID(UInt64(peerIndex + 2)),
                    at: now
                )
            }
            clock.update(at: now)
        }
    }

    mutating func pass(_ nanoseconds: UInt64) {
        now = now + Instant.Span(nanoseconds: nanoseconds)
        clock.read(now: now, wall: Timestamp(UInt64(Int64(trueTime.rawValue) + ownSkew)))
    }

    private func probe(from peerIndex: Int, echo: Instant) -> ClockProbe {
        let peer = peers[peerIndex]
        func elapsed(_ time: UInt64) -> Int64 { Int64(time) + Int64(time) * peer.drift / 1_000_000 }
        let received = elapsed(echo.nanoseconds + delays.out)
        let sent = elapsed(now.nanoseconds - delays.back)
        return ClockProbe(
            incarnation: peer.incarnation,
            echo: echo,
            echoAge: Instant.Span(nanoseconds: UInt64(sent - received)),
            sentAt: Instant(nanoseconds: peer.uptime + UInt64(sent)),
            wall: Timestamp(UInt64(Self.epoch + sent + peer.skew)),
            error: .milliseconds(10),
            clusterTime: peer.knowsClusterTime ? Timestamp(trueTime.rawValue - delays.back) : .zero
        )
    }
}
