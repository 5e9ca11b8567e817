/// The results of trying an account's remotes as a standby would.
package struct LinkReport: Document {
    /// The treatment of a remote's stored users, by its setting `stored_users`.
    package enum Users: String, NamedCases { case undecided, ignored, copied }

    /// One node's attempt to use one server of a remote.
    package struct Link: Document {
        package let node, remote, url: String
        package let storedUsers: Users
        /// The reason why the node cannot use the server; `nil` if it has answered.
        package var problem: String?
        /// The `site` of the account's role there; `nil` unless the server can be a primary.
        package var site: UInt64?
        /// The number of stored users in the account there.
        package var users: UInt64 = 0
        /// The powers of the remote's user.
        package var mayExport = false
        package var mayClose = false
        package var mayCopyUsers = false

        package init(node: String, remote: String, url: String, storedUsers: Users) {
            self.node = node
            self.remote = remote
            self.url = url
            self.storedUsers = storedUsers
        }
    }

    /// All nodes, of which those with a problem have not been checked.
    package var nodes: [NodeOutcome] = []
    package var links: [Link] = []

    package init() {}
}
