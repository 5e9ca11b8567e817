import WiberBase
import WiberJSON
import WiberNode
import WiberPeerProtocol
import WiberSim
import WiberTime

/// Records every stamp, send and receipt with its Lamport value, for the space-time diagram.
///
/// The frames of all Raft groups are included, because each of them advances the counter.
final class SpaceTimeObserver {
    private enum Kind: String {
        case stamp, send, receive
    }

    /// An event on one node's line.
    private struct Point {
        let kind: Kind
        let nodeIndex: Int
        let lamport: UInt64
        var label: String?
        /// The receiver of a send.
        var peer: Int?
        /// The number that the sends of one write share with their receipt.
        var flight: UInt64?

        /// A receipt follows a stamp or a send of the same value, because it does not add one.
        var order: (UInt64, Int) { (lamport, kind == .receive ? 1 : 0) }
    }

    /// The frames of one write, which the receiver merges at once.
    private struct Flight {
        let number: UInt64
        let from: Int
        let to: Int
        let arrival: UInt64
        var lamport: UInt64 = 0
    }

    private let world: World
    private let timeline: GuideTimeline
    private var flights: [Flight] = []
    /// The points that are not in the timeline yet.
    private var points: [Point] = []
    private var flightCount: UInt64 = 0
    private var stampCount = 0

    init(world: World, timeline: GuideTimeline) {
        self.world = world
        self.timeline = timeline
    }

    /// Notes the messages that a node has stamped in its turn.
    func turnEnded(_ nodeIndex: Int) {
        points += timeline.picture.stamps[stampCount...].map {
            Point(kind: .stamp, nodeIndex: nodeIndex, lamport: $0.lamport, label: $0.label)
        }
        stampCount = timeline.picture.stamps.count
    }

    func sent(_ bytes: [UInt8], group: GroupID, from: Int, to: Int, arriving arrival: UInt64) {
        flightCount += 1
        var flight = Flight(number: flightCount, from: from, to: to, arrival: arrival)
        for (frame, lamport) in Self.stampedFrames(in: bytes) {
            let traffic = GuideTraffic.decode(frame, group: group, to: GuideNode.name(to))
            var send = Point(kind: .send, nodeIndex: from, lamport: lamport)
            send.label = traffic.first?.label
            send.peer = to
            send.flight = flight.number
            points.append(send)
            flight.lamport = lamport
        }
        if flight.lamport > 0 { flights.append(flight) }
    }

    /// Adds the points of one step of the simulation to the timeline.
    ///
    /// - Parameters:
    ///   - time: A time of the timeline that is not after the step's first event, so that the
    ///     diagram agrees with the table at each of them.
    ///   - clocks: The nodes' clocks before the step.
    func stepEnded(at time: Int64, startingFrom clocks: [GuideClock]) {
        noteReceipt(startingFrom: clocks)
        // A node writes at the end of its turn, peer by peer, and not in the order of its counter.
        let isInTurn = world.machines.map { $0.core?.awaitsTurn ?? false }
        let finished = points.filter { !isInTurn[$0.nodeIndex] }
        points.removeAll { !isInTurn[$0.nodeIndex] }
        for point in finished.sorted(by: { $0.order < $1.order }) {
            timeline.add(to: .points, time: time) { json in
                json.field("kind", point.kind.rawValue)
                json.field("node", GuideNode.name(point.nodeIndex))
                json.field("lamport", point.lamport)
                if let label = point.label { json.field("label", label) }
                if let peer = point.peer { json.field("to", GuideNode.name(peer)) }
                if let flight = point.flight { json.field("flight", flight) }
            }
        }
    }

    /// A step delivers at most one write.
    private func noteReceipt(startingFrom clocks: [GuideClock]) {
        // An overdue write was lost to a cut link or a stopped node.
        flights.removeAll { $0.arrival < world.now }
        let position = flights.firstIndex { world.machines[$0.to].heard[$0.from] == $0.arrival }
        guard let position else { return }
        let flight = flights.remove(at: position)
        // The node's own counter may already include its replies, so repeat the merge on a copy.
        var clock = LogicalClock()
        clock.merge(lamport: clocks[flight.to].lamport)
        clock.merge(lamport: flight.lamport)
        var receipt = Point(kind: .receive, nodeIndex: flight.to, lamport: clock.latest.lamport)
        receipt.flight = flight.number
        points.append(receipt)
    }

    /// Splits a write into frames, and leaves out the handshake, which carries no clocks.
    private static func stampedFrames(in bytes: [UInt8]) -> [(frame: [UInt8], lamport: UInt64)] {
        var frames: [[UInt8]] = []
        bytes.withUnsafeBytes { raw in
            FrameWalk.forEach(in: raw) { _, range, _ in frames.append(Array(raw[range])) }
        }
        return frames.compactMap { frame in
            var reader = FrameReader()
            var decoded: [Frame] = []
            _ = frame.withUnsafeBytes { reader.read($0, into: &decoded) }
            return reader.stamp.lamport > 0 ? (frame, reader.stamp.lamport) : nil
        }
    }
}
