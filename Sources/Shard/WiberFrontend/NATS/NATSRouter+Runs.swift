import WiberBase
import WiberClientProtocols
import WiberShardContext
import WiberSubject

/// Delivers runs of messages with one lookup and one update of the counters (decision 47).
extension NATSRouter {
    /// A subscriber of this node whose messages need no check of their own.
    struct RunReceiver {
        let client: NATSClient
        let subscription: NATSSubscription
        let sid: [UInt8]
    }

    /// Returns a subscription's receiver, unless it is restricted, limited or falling behind.
    func runReceiver(_ id: SubscriptionID, of sender: NATSClient?) -> RunReceiver? {
        guard let subscription = hub[id], subscription.max == 0,
            case .client(let client, let sid) = subscription.target, client.accepts(from: sender),
            client.session.permit == nil, client.unwritableSince == nil, !client.isOutputPostponed,
            client.output.count < min(4 << 20, shard.limits.clients.pendingBytes / 2)
        else { return nil }
        return RunReceiver(client: client, subscription: subscription, sid: sid)
    }

    func deliver(_ run: [NATSPublish], byteCount: Int, to receiver: RunReceiver) {
        let hasHeaders = receiver.client.options.hasHeaders
        write(to: receiver) { out in
            for message in run {
                NATSWriter.message(message, sid: receiver.sid, hasHeaders: hasHeaders, into: &out)
            }
            return (run.count, byteCount)
        }
    }

    /// Acknowledges publishes with consecutive sequences, while only one receiver has their inboxes.
    ///
    /// `start` is the result of `NATSWriter.acknowledgementStart`.
    ///
    /// - Returns: The number of the first publish that still needs its acknowledgement.
    func acknowledge(
        _ numbers: Range<UInt64>,
        of pending: PendingAcknowledgements,
        from first: Sequence,
        start: [UInt8]
    ) -> UInt64 {
        var id: SubscriptionID?
        var next = pending.visitReplies(numbers) { _, reply in
            id = hub.table.onlyMatch(reply)
            return false
        }
        guard let id, let receiver = runReceiver(id, of: nil) else { return next }
        write(to: receiver) { out in
            var (count, bytes) = (0, 0)
            next = pending.visitReplies(next..<numbers.upperBound) { number, reply in
                guard count == 0 || hub.table.onlyMatch(reply) == id else { return false }
                let sequence = Sequence(first.rawValue &+ (number - numbers.lowerBound))
                bytes += NATSWriter.acknowledgement(
                    start,
                    sequence,
                    to: reply,
                    sid: receiver.sid,
                    into: &out
                )
                count += 1
                return true
            }
            return (count, bytes)
        }
        return next
    }

    @inline(__always)
    private func write(
        to receiver: RunReceiver,
        _ body: (inout [UInt8]) -> (count: Int, bytes: Int)
    ) {
        beginRun(to: receiver)
        let (count, bytes) = body(&receiver.client.output.tail)
        endRun(of: count, bytes: bytes, to: receiver)
    }

    func beginRun(to receiver: RunReceiver) {
        let client = receiver.client
        if client.output.isEmpty { client.output.tail.reserveCapacity(client.outputCapacity) }
    }

    /// Counts the messages of a run; `bytes` is the size of their headers and payloads.
    func endRun(of count: Int, bytes: Int, to receiver: RunReceiver) {
        receiver.subscription.delivered &+= UInt64(count)
        didWrite(count, bytes: bytes, copied: bytes + 64 * count, to: receiver.client)
    }
}
