package import WiberAuth
package import WiberBase

/// The callers that together get one share of the management port
/// (docs/design/accounts.md#the-management-port).
///
/// An account can add any number of users and connections, so neither increases its share.
package enum Party: Hashable, Sendable {
    /// The users of an account.
    case account(AccountName)
    /// The users of the global account who oversee the cluster, by their role.
    case overseers(Role?)
    /// Requests without credentials, on a node that has users.
    case strangers
    /// The work of this node itself, and the requests of other nodes.
    case nodes

    /// The party for which this task works.
    @TaskLocal package static var current = Party.nodes

    /// Whether the party may take one of `free` places, if it has `own` already.
    ///
    /// An account leaves one place free for every three that it has.
    package func mayTakePlace(own: Int, free: Int) -> Bool {
        guard case .account = self, own > 0 else { return free > 0 }
        return own < 3 * (free - 1)
    }
}
