import WiberBase

/// The encoding of a claim: the group and the term (64 bits each), then the round (32 bits).
extension MetaCommand {
    static func encode(_ group: GroupID, _ claim: TopicClaim, into bytes: inout [UInt8]) {
        bytes.appendInteger(group.rawValue)
        bytes.appendInteger(claim.term.rawValue)
        bytes.appendInteger(claim.round)
    }

    static func claim(_ reader: inout ByteReader) throws(CodecError) -> TopicClaim {
        TopicClaim(term: try reader.identifier(), round: try reader.integer())
    }
}
