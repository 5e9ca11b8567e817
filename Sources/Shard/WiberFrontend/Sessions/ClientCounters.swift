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
    /// These are private, so that the compiler can prove their accesses exclusive.
    private var natsIn: (messages: UInt64, bytes: UInt64) = (0, 0)
    private var natsOut: (messages: UInt64, bytes: UInt64) = (0, 0)

    package var natsBytesIn: UInt64 { natsIn.bytes }
    package var natsBytesOut: UInt64 { natsOut.bytes }
    package var natsMessagesIn: UInt64 { natsIn.messages }
    package var natsMessagesOut: UInt64 { natsOut.messages }

    func countReceived(_ count: Int, bytes: Int) {
        natsIn = (natsIn.messages &+ UInt64(count), natsIn.bytes &+ UInt64(bytes))
    }

    func countSent(_ count: Int, bytes: Int) {
        natsOut = (natsOut.messages &+ UInt64(count), natsOut.bytes &+ UInt64(bytes))
    }

    /// Counts a client that is disconnected for reading too slowly.
    package func countSlowConsumer(in account: AccountName) {
        slowConsumers += 1
        slowConsumersOfAccount[account, default: 0] += 1
    }
}
