/// The jobs that one node passes from one queue to its workers
/// (docs/design/jobs.md#answers-and-leases).
///
/// The low 16 bits are the node's number, and the others are random.
public struct ChannelID: Hashable, Sendable {
    /// The number that the log and the peer protocol have.
    public let rawValue: UInt64

    /// Wraps a raw number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }

    /// Creates an ID for a node, which is never 0.
    public init(of node: NodeID, random: UInt64) {
        rawValue = (random | 1) << 16 | node.rawValue & NodeID.nodeMax
    }

    /// Returns whether the channel leads to a node.
    public func leads(to node: NodeID) -> Bool { (rawValue ^ node.rawValue) & NodeID.nodeMax == 0 }
}

/// The place of a delivery in its channel, from which the node can tell that it has missed one.
public struct ChannelPosition: Equatable, Sendable {
    /// The channel.
    public let channel: ChannelID
    /// The number of the delivery that was sent before.
    public let previous: UInt64
    /// The delivery's number, which its reservation has logged.
    public let number: UInt64

    /// Creates a position, for which `previous` must be less than `number`.
    public init(_ channel: ChannelID, previous: UInt64, number: UInt64) {
        self.channel = channel
        self.previous = previous
        self.number = number
    }

    /// Decodes a position.
    public init(from reader: inout ByteReader) throws(CodecError) {
        channel = ChannelID(rawValue: try reader.integer())
        previous = try reader.integer()
        number = try reader.integer()
        guard previous < number else { throw .invalid(field: "number", value: number) }
    }

    /// Appends the position's 24 bytes.
    public func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(channel.rawValue)
        bytes.appendInteger(previous)
        bytes.appendInteger(number)
    }
}

/// The facts about a queue's pull that only the worker's node knows.
public struct PullOrigin: Equatable, Sendable {
    /// The channel for its jobs; `nil` if they go to a subscriber that the node does not have.
    public var channel: ChannelID?
    /// A hash of the user's name.
    public var user: UInt64

    /// Creates an origin from its parts.
    public init(channel: ChannelID? = nil, user: UInt64 = 0) {
        self.channel = channel
        self.user = user
    }
}
