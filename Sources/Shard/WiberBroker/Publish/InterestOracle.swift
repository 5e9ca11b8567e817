package import WiberBase

/// Tells the leader of a topic with interest retention which new messages to keep.
package protocol InterestOracle: AnyObject {
    /// Returns whether a consumer may need the message that the topic has just admitted.
    func isWanted(_ sequence: Sequence, subject: UnsafeRawBufferPointer?, _ slot: GroupSlot) -> Bool
}
