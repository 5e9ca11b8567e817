import WiberAuth
package import WiberShardContext

/// The limits of one connection besides those of the node, in which `nil` means no limit.
package struct SessionLimits: Equatable {
    /// The size of one message with its headers, in bytes.
    package var payloadBytes: Int?
    package var subscriptions: Int?

    init() {}

    /// Creates the limits of a user's connections.
    init(_ account: AccountLimits, _ user: UserRights? = nil) {
        payloadBytes = [account.payloadBytes, user?.payloadBytes].compactMap { $0 }.min()
        subscriptions = [account.subscriptions, user?.subscriptions].compactMap { $0 }.min()
    }

    /// The `max_payload` of the connection, in bytes.
    package func payloadMax(within node: borrowing ClientLimits) -> Int {
        min(payloadBytes ?? .max, node.payloadBytes)
    }
}
