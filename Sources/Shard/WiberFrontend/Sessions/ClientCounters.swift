import WiberBase

/// Counts the traffic of clients, for `/metrics`, `/varz` and `/api/stats`.
///
/// The `proxied` counters are the part that belongs to other nodes, which proxy for their clients.
final class ClientCounters {
    var badRequests: UInt64 = 0
    var clientBytesReceived: UInt64 = 0
    var clientBytesSent: UInt64 = 0
    var connectionsOpened: UInt64 = 0
    var connectionsRefused: UInt64 = 0
    var delivered: UInt64 = 0
    var histories: UInt64 = 0
    var natsBytesIn: UInt64 = 0
    var natsBytesOut: UInt64 = 0
    var natsMessagesIn: UInt64 = 0
    var natsMessagesOut: UInt64 = 0
    var natsRouted: UInt64 = 0
    var natsRoutedDropped: UInt64 = 0
    var readingPauses: UInt64 = 0
    var proxiedBytesReceived: UInt64 = 0
    var proxiedBytesSent: UInt64 = 0
    var proxiedDeliveries: UInt64 = 0
    var requests: UInt64 = 0
    private(set) var slowConsumers: UInt64 = 0
    private(set) var slowConsumersOfAccount: [AccountName: UInt64] = [:]
    var staleConnections: UInt64 = 0
    var textPublishes: UInt64 = 0

    /// Counts a client that is disconnected for reading too slowly.
    func countSlowConsumer(in account: AccountName) {
        slowConsumers += 1
        slowConsumersOfAccount[account, default: 0] += 1
    }
}
