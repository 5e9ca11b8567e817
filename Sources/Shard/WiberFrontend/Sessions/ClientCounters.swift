package import WiberBase

/// Counts the traffic of clients, for `/metrics`, `/varz` and `/api/stats`.
///
/// The `proxied` counters are the part that belongs to other nodes, which proxy for their clients.
package final class ClientCounters {
    package var badRequests: UInt64 = 0
    package var clientBytesReceived: UInt64 = 0
    package var clientBytesSent: UInt64 = 0
    package var connectionsOpened: UInt64 = 0
    package var connectionsRefused: UInt64 = 0
    package var delivered: UInt64 = 0
    package var histories: UInt64 = 0
    package var natsBytesIn: UInt64 = 0
    package var natsBytesOut: UInt64 = 0
    package var natsMessagesIn: UInt64 = 0
    package var natsMessagesOut: UInt64 = 0
    package var natsRouted: UInt64 = 0
    package var natsRoutedDropped: UInt64 = 0
    package var readingPauses: UInt64 = 0
    package var proxiedBytesReceived: UInt64 = 0
    package var proxiedBytesSent: UInt64 = 0
    package var proxiedDeliveries: UInt64 = 0
    package var requests: UInt64 = 0
    package private(set) var slowConsumers: UInt64 = 0
    package private(set) var slowConsumersOfAccount: [AccountName: UInt64] = [:]
    package var staleConnections: UInt64 = 0
    package var textPublishes: UInt64 = 0

    /// Counts a client that is disconnected for reading too slowly.
    package func countSlowConsumer(in account: AccountName) {
        slowConsumers += 1
        slowConsumersOfAccount[account, default: 0] += 1
    }
}
