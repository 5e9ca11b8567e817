package import WiberBase
package import WiberRaft

/// Decodes Raft frames for the interactive guides, which draw the messages between nodes.
package enum RaftFrame {
    /// The message in the body of a group's frame; `nil` if the body is not valid.
    package static func message(in body: [UInt8], group: GroupID) -> RaftMessage? {
        body.withUnsafeBytes { bytes in
            RaftEnvelope(bytes).flatMap { try? RaftMessageCodec.decode($0.message, group: group).0 }
        }
    }
}
