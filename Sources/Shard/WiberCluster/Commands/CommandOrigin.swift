package import WiberBase

/// The sender of a command, which is told the outcome.
package enum CommandOrigin {
    /// An admin command on this node, identified by its token.
    case local(token: UInt64)
    /// Another node, with the ID of its request.
    case peer(NodeID, request: UInt64)
    /// A sender that wants no reply, because it repeats the command until the effect is visible.
    case untracked
}
