import WiberBase
import WiberNode
import WiberShardContext

/// A simulated TCP connection, with its two ends and the data in flight between them.
final class Link {
    /// A unit of data in flight.
    enum Item {
        case opened
        case bytes([UInt8])
        case end(wasReset: Bool)
    }

    /// The owner of one end.
    enum End {
        /// A process on the machine with this index.
        ///
        /// A later process has a different epoch.
        case node(Int, epoch: Int, ConnectionID)
        case client(SimClient, epoch: Int)

        var node: Int? {
            if case .node(let node, _, _) = self { return node }
            return nil
        }
    }

    /// The dialing end (side 0), then the accepting end (side 1).
    let ends: [End]
    /// Whether this is a peer link, which carries frames from side 0 to side 1.
    let isPeerLink: Bool
    /// The items in flight, by the sender's side, oldest first.
    var inFlight: [RingBuffer<Item>] = [RingBuffer(), RingBuffer()]
    /// The earliest time at which the next item may arrive, by the sender's side.
    var arrivals: [UInt64] = [0, 0]
    /// The number of items that a partition, a stall or the receiver is holding back, by the sender's side.
    var held = [0, 0]
    /// Whether each end is closed and receives nothing more.
    var isClosed = [false, false]
    /// Whether each end takes data from its socket.
    var isReading = [true, true]
    /// The bytes that the other end has not taken yet, by the sender's side.
    var buffered = [0, 0]
    /// Whether each end was last told that its socket has space.
    var isWritable = [true, true]
    /// No item is delivered before this true time.
    var stalledUntil: UInt64 = 0

    init(dialer: End, acceptor: End, isPeerLink: Bool) {
        ends = [dialer, acceptor]
        self.isPeerLink = isPeerLink
    }

    var isOver: Bool { isClosed[0] && isClosed[1] }
}
