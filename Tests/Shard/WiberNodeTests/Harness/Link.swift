import WiberBase
import WiberNode

@testable import WiberShardContext

/// A simulated connection: two ends, and the items in flight between them.
final class Link {
    /// An event that travels from one end to the other.
    enum Item {
        case opened
        case bytes([UInt8])
        case end(wasReset: Bool)
    }

    /// The owner of one end.
    enum End {
        /// One process of a machine, identified by its epoch.
        case node(Int, epoch: Int, ConnectionID)
        case client(TestClient)

        var node: Int? {
            if case .node(let node, _, _) = self { return node }
            return nil
        }
    }

    /// The dialer, then the acceptor.
    let ends: [End]
    /// The earliest time at which the next item may arrive, by the sender's side.
    var arrivals = [Instant.zero, .zero]
    /// The items that a partition has delayed, by the sender's side.
    var held: [[Item]] = [[], []]
    /// Whether each end is closed and receives nothing more.
    var isClosed = [false, false]

    init(dialer: End, acceptor: End) { ends = [dialer, acceptor] }
}

/// A client that sends bytes and sorts the lines that it receives.
final class TestClient {
    let name: String
    let node: Int
    /// All lines except INFO and MSG, in order.
    private(set) var replies: [String] = []
    /// MSG lines.
    private(set) var messages: [String] = []
    /// MSG and HMSG lines.
    private(set) var deliveries: [String] = []
    /// INFO lines.
    private(set) var notices: [String] = []
    /// The requests that were sent.
    ///
    /// Each gets one reply.
    var requests: [String] = []
    var isClosed = false
    var link: Link?
    /// All bytes from a peer port; `nil` for a client, whose input is split into lines.
    var rawInput: [UInt8]?
    private var rest: [UInt8] = []

    init(name: String, node: Int) {
        self.name = name
        self.node = node
    }

    /// The node's ID for this connection.
    var connection: ConnectionID {
        guard case .node(_, _, let connection)? = link?.ends[1] else {
            return ConnectionID(rawValue: 0)
        }
        return connection
    }

    /// The number of unanswered requests.
    var waiting: Int { requests.count - replies.count }

    func receive(_ bytes: [UInt8]) {
        rawInput? += bytes
        guard rawInput == nil else { return }
        rest += bytes
        while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
            let line = String(decoding: rest[..<end], as: UTF8.self)
            rest.removeFirst(end + 1)
            let text = line.hasSuffix("\r") ? String(line.dropLast()) : line
            guard !line.hasPrefix("INFO ") else {
                notices.append(text)
                continue
            }
            if text.hasPrefix("MSG ") || text.hasPrefix("HMSG ") { deliveries.append(text) }
            if text.hasPrefix("MSG ") { messages.append(text) } else { replies.append(text) }
        }
    }
}
