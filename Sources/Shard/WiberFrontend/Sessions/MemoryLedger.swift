package import WiberBase

/// The memory that the shard holds for one client, in bytes.
package struct ClientUsage {
    /// Received bytes that are not processed yet.
    package var input = 0
    /// Output that waits in the shard, without shared payloads.
    package var output = 0
    /// Payloads in the output that other clients get too.
    var shared = 0
    /// Subscriptions, and the messages that event-time subscriptions hold back.
    package var subscriptions = 0
    /// A `HISTORY` reply that is being assembled.
    package var history = 0
    /// Publishes that wait for their outcome.
    package var publishes = 0

    package init() {}
}

/// One client's share of the ``ClientMemory``, and how long the client has been stalled.
package final class MemoryLedger {
    /// The client's account, which only ``ClientMemory/assign(_:to:)`` changes.
    ///
    /// It skips the dynamic exclusivity check, because it is never passed `inout`.
    @exclusivity(unchecked) var share: AccountShare?
    /// The last measurement, which is private so that the compiler can prove its accesses exclusive.
    private var last = (usage: ClientUsage(), requestCount: UInt64(0))
    /// Output that the host could not write to the socket yet, in bytes.
    private var backlog = (own: 0, shared: 0)
    private var inputSince = Instant.zero
    private var outputSince = Instant.zero

    var usage: ClientUsage { last.usage }
    var requestCount: UInt64 { last.requestCount }

    /// The bytes that only this client causes, and that disconnecting it frees.
    var ownBytes: Int {
        usage.input + usage.output + usage.subscriptions + usage.history + backlog.own
    }

    /// The most bytes that disconnecting the client frees.
    var byteCount: Int { ownBytes + usage.shared + backlog.shared }

    /// Whether the socket is full, so that a last message would not reach the client.
    var hasBacklog: Bool { backlog.own + backlog.shared > 0 }

    private var outputBytes: Int { usage.output + usage.shared + backlog.own + backlog.shared }

    /// Whether the client has recently taken some of its output.
    func isReading(at now: Instant) -> Bool { now.since(outputSince) < .milliseconds(500) }

    /// Records a new measurement.
    ///
    /// The client's input counts as stalled while `requestCount` stays the same, unless the node
    /// itself has paused reading.
    package func update(_ new: ClientUsage, requestCount: UInt64, isPaused: Bool, at now: Instant) {
        if usage.input == 0 || isPaused || requestCount != self.requestCount { inputSince = now }
        if outputBytes == 0 { outputSince = now }
        last = (new, requestCount)
    }

    /// Records the host's report of unwritten output.
    func update(backlog own: Int, shared: Int, at now: Instant) {
        if outputBytes == 0 || own + shared < backlog.own + backlog.shared { outputSince = now }
        backlog = (own, shared)
    }

    /// The rank among the clients to disconnect: bytes, weighted by milliseconds without progress.
    ///
    /// Size alone would rank a healthy client in the middle of a large message above thousands that
    /// are stuck in smaller ones.
    func badness(at now: Instant) -> Double {
        func weight(_ since: Instant) -> Double { 10 + Double(now.since(since).nanoseconds) / 1e6 }
        return Double(usage.input) * weight(inputSince) + Double(outputBytes) * weight(outputSince)
            + Double(usage.subscriptions + usage.history) * 100
    }

    /// The main use of the memory, for the log.
    var cause: String {
        let parts = [
            ("unread output", outputBytes + usage.history), ("incomplete input", usage.input),
            ("subscriptions", usage.subscriptions),
        ]
        return parts.max { $0.1 < $1.1 }?.0 ?? ""
    }
}
