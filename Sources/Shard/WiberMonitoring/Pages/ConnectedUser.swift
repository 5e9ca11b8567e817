public import WiberAuth
public import WiberBase

/// The open connections of one user to this node.
public struct ConnectedUser: Sendable {
    /// The account of the connections.
    public let account: AccountName
    /// The user; `nil` for the clients of a port without authentication.
    public let user: User?
    /// The number of connections, without those of the HTTP API.
    public var connections = 0
}
