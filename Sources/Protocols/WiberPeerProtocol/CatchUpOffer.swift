public import WiberBase

/// Tells a follower that lacks entire segments which entries it may fetch from any replica.
///
/// The leader then does not have to send those entries itself.
public struct CatchUpOffer: Sendable, Equatable {
    /// The Raft group.
    public var group: GroupID
    /// The leader's term.
    public var term: Term
    /// The last entry that the leader believes the follower has.
    public var previous: EntryID
    /// The last entry of the leader's last closed segment, which is committed.
    public var through: LogIndex
    /// The approximate size of the entries after `previous` up to `through`, in bytes.
    public var bytes: UInt64

    /// Creates an offer.
    public init(
        group: GroupID,
        term: Term,
        previous: EntryID,
        through: LogIndex,
        bytes: UInt64
    ) {
        self.group = group
        self.term = term
        self.previous = previous
        self.through = through
        self.bytes = bytes
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> CatchUpOffer {
        CatchUpOffer(
            group: try reader.identifier(),
            term: try reader.identifier(),
            previous: EntryID(
                index: try reader.identifier(),
                term: try reader.identifier()
            ),
            through: try reader.identifier(),
            bytes: try reader.integer()
        )
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(group.rawValue)
        bytes.appendInteger(term.rawValue)
        bytes.appendInteger(previous.index.rawValue)
        bytes.appendInteger(previous.term.rawValue)
        bytes.appendInteger(through.rawValue)
        bytes.appendInteger(self.bytes)
    }
}
