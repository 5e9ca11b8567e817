/// A 64-bit number with its own type, so that different kinds of number cannot be confused.
public protocol Identifier: RawRepresentable, Hashable, Comparable, Sendable,
    CustomStringConvertible
where RawValue == UInt64 {
    /// Wraps a raw number.
    init(rawValue: UInt64)
}

extension Identifier {
    /// The decimal number, as logs and traces print it.
    public var description: String { String(rawValue) }
    /// Wraps a raw number.
    public init(_ rawValue: UInt64) { self.init(rawValue: rawValue) }
    /// Orders by number.
    public static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }
    /// The next number, which saturates so that hostile input cannot cause a trap.
    public var next: Self { Self(rawValue: rawValue == .max ? .max : rawValue + 1) }
    /// The previous number, which saturates at zero.
    public var previous: Self { Self(rawValue: rawValue == 0 ? 0 : rawValue - 1) }
    /// Zero, which precedes the first valid number.
    public static var zero: Self { Self(rawValue: 0) }
}

/// A period with at most one leader (Raft §5.1); 0 before the first election.
public struct Term: Identifier {
    /// The term number.
    public let rawValue: UInt64
    /// Wraps a raw number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// An entry's index in a Raft log; the first entry has index 1.
public struct LogIndex: Identifier {
    /// The index.
    public let rawValue: UInt64
    /// Wraps a raw number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// A message's sequence number in its topic; the first message has sequence 1.
public struct Sequence: Identifier {
    /// The sequence number.
    public let rawValue: UInt64
    /// Wraps a raw number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// A node's number in the cluster, or a member of a Raft group; 0 means none.
///
/// A member ID also contains the index of the meta entry that added the node to the group. A node
/// that leaves a group and returns is a new member, because its log and votes are gone (Raft §6
/// assumes that servers keep them).
///
/// The low 16 bits are the node's number, which the meta group assigns. The higher bits are the
/// index, which is 0 for a topic's initial replicas.
public struct NodeID: Identifier {
    private static let nodeBits: UInt64 = 16
    /// The highest node number.
    public static let nodeMax: UInt64 = 1 << nodeBits - 1

    /// The node number and the meta index, packed together.
    public let rawValue: UInt64
    /// Wraps a raw number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }
    /// Creates the member ID of a node that the meta entry at `entry` added to a group.
    public init(_ node: NodeID, since entry: LogIndex) {
        let bits = entry.rawValue << Self.nodeBits | node.rawValue & (1 << Self.nodeBits - 1)
        self.init(rawValue: bits)
    }
    /// The node number, without the meta index.
    public var node: NodeID { NodeID(rawValue: rawValue & (1 << Self.nodeBits - 1)) }
    /// The index of the meta entry that added this member; zero for an initial replica.
    public var since: LogIndex { LogIndex(rawValue >> Self.nodeBits) }
    /// `3`, or `3@71` for a member that meta entry 71 added.
    public var description: String {
        since == .zero ? String(rawValue) : "\(node.rawValue)@\(since)"
    }

    // swift-format-ignore: NoLeadingUnderscores
    /// Hashes the value as an `AssignedNumber`.
    @inlinable public func _rawHashValue(seed: Int) -> Int {
        AssignedNumber.hash(rawValue, seed: seed)
    }
}

/// The ID of a Raft group.
///
/// The meta group is 0. A topic's ID is the index of the meta entry that created it, so an ID is
/// never reused.
public struct GroupID: Identifier {
    /// The group number.
    public let rawValue: UInt64
    /// Wraps a raw number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }
    /// The group that replicates the list of nodes and topics.
    public static let meta = GroupID(rawValue: 0)

    // swift-format-ignore: NoLeadingUnderscores
    /// Hashes the value as an `AssignedNumber`.
    @inlinable public func _rawHashValue(seed: Int) -> Int {
        AssignedNumber.hash(rawValue, seed: seed)
    }
}

/// An index and a term, which together identify a log entry (Raft §5.3, log matching).
public struct EntryID: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The entry's index in the log.
    public var index: LogIndex
    /// The term of the leader that created the entry.
    public var term: Term

    /// Creates an entry ID.
    public init(index: LogIndex, term: Term) {
        self.index = index
        self.term = term
    }

    /// The ID that precedes the first entry.
    public static let zero = EntryID(index: .zero, term: .zero)

    /// `index/term`.
    public var description: String { "\(index)/\(term)" }

    /// Orders by term and then by index, as Raft compares the ends of two logs (Raft §5.4.1).
    public static func < (left: Self, right: Self) -> Bool {
        (left.term, left.index) < (right.term, right.index)
    }
}
