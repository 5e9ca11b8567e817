import WiberBase
import WiberClientProtocols
import WiberSubject

/// Consecutive messages of a consumer for one subscriber, which share a lookup (decision 47).
///
/// Each message goes straight to the client's output, so it keeps its order with other traffic. Only
/// the counters wait for the end of the run.
struct DeliveryRun {
    /// The limits after which the receiver's backlog is checked again.
    private static let limit = (count: 256, bytes: 32 << 10)

    private var target: [UInt8] = []
    /// `nil` if each message to ``target`` must be routed on its own.
    private var receiver: NATSRouter.RunReceiver?
    private var hasHeaders = false
    private var count = 0
    private var bytes = 0

    /// Writes a message, or returns `false` if the caller must route it.
    mutating func append(_ message: NATSPublish, to target: [UInt8], _ router: NATSRouter) -> Bool {
        if target != self.target || count >= Self.limit.count || bytes >= Self.limit.bytes {
            end(router)
            begin(target, router)
        }
        guard let receiver else { return false }
        NATSWriter.message(
            message,
            sid: receiver.sid,
            hasHeaders: hasHeaders,
            into: &receiver.client.output.tail
        )
        count += 1
        bytes += message.payload.count + (message.headers?.count ?? 0)
        return true
    }

    mutating func end(_ router: NATSRouter) {
        if let receiver { router.endRun(of: count, bytes: bytes, to: receiver) }
        self = DeliveryRun()
    }

    private mutating func begin(_ target: [UInt8], _ router: NATSRouter) {
        self.target = target
        guard !target.withUnsafeBytes(router.mustPostpone) else { return }
        let matches = target.withUnsafeBytes { router.hub.match($0) }
        guard matches.queues.isEmpty, matches.plain.count == 1,
            let found = router.runReceiver(matches.plain[0], of: nil)
        else { return }
        router.beginRun(to: found)
        (receiver, hasHeaders) = (found, found.client.options.hasHeaders)
    }
}
