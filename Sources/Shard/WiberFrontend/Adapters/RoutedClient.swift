package import WiberAuth
package import WiberBase
import WiberClientProtocols
import WiberCluster
package import WiberShardContext
import WiberSubject
import WiberTransport

/// A client of the router, as its ``ClientCodec`` sees it.
package final class RoutedClient {
    /// The output at which the codec should stop adding stored messages, in bytes.
    private static let congestedBytes = 1 << 20

    let client: NATSClient
    unowned let nats: NATSFrontend

    init(_ client: NATSClient, _ nats: NATSFrontend) {
        self.client = client
        self.nats = nats
    }

    var shard: ShardContext { nats.shard }
    var router: NATSRouter { nats.router }

    package var connection: ConnectionID { client.connection }
    package var account: AccountName { client.space.name }
    /// The address and the name, for the log.
    package var label: String { client.label }
    package var session: Session { client.session }
    /// `nil` if the client may use every subject.
    package var permissions: Permissions? { client.session.permit?.permissions }
    /// Whether the client has ``permissions``.
    package var isRestricted: Bool { client.session.permit != nil }
    package var isClosing: Bool { client.isClosing }
    /// The `max_payload` of the connection, in bytes.
    package var payloadMax: Int { client.session.limits.payloadMax(within: shard.limits.clients) }

    /// The time for which the client has sent nothing, although the node was reading.
    package var silence: Instant.Span {
        if client.isHeld || client.isStalled { client.lastHeard = shard.now }
        return shard.now.since(client.lastHeard)
    }

    /// Names the client in the monitoring pages, and announces it to the system account.
    package func didConnect(name: String, version: String) {
        (client.options.name, client.options.version) = (name, version)
        client.hasConnected = true
        router.system?.connected(client.session)
    }

    package func close(_ reason: CloseReason) { router.close(client, reason) }

    package func close(_ notice: CloseNotice) { router.close(client, notice) }

    // MARK: Input

    /// Returns whether the next operation must wait for its turn, and then pauses the input.
    ///
    /// `start` is the reading of the work meter at which the codec began with this input.
    package func yields(isPublish: Bool, since start: Int) -> Bool {
        guard
            nats.topicSync.holdsRequests
                || nats.sessions.input.yields(client.session, isPublish: isPublish, since: start)
        else { return false }
        hold()
        return true
    }

    /// Pauses the input until ``resume()``, which passes the unconsumed bytes to the codec again.
    package func hold() { nats.hold(client) }

    package func resume() { if client.isHeld { nats.clients.touch(connection) } }

    /// Whether the client's publishes in flight must shrink, because `client_memory` is filling.
    package func isThrottled(holding bytes: Int) -> Bool {
        bytes >= ClientMemory.allowance
            && nats.sessions.clientMemory.throttlesPublishes(of: client.session.ledger)
    }

    /// Counts a publish against the rate limit and in the statistics.
    package func didReceive(bytes: Int) { router.didReceive(1, bytes: bytes, from: client) }

    /// Maps and checks the subjects of a publish, and delivers it if its new subject `isDue`.
    ///
    /// Nobody learns whether a topic has stored such a message. The message loses its reply subject
    /// if the client may not use it.
    ///
    /// If the publish `isRepeated` with other payloads, `nextPayload` returns one at a time, unless
    /// it exceeds the given length. Each payload that it returns is delivered too.
    ///
    /// - Returns: `nil` if the message is delivered, or else the clearance for a later turn.
    package func admit(
        _ message: NATSPublish,
        isRepeated: Bool,
        nextPayload: (Int) -> UnsafeRawBufferPointer?,
        deliveringIf isDue: (UnsafeRawBufferPointer) -> Bool
    ) throws(Refusal) -> Clearance? {
        let (router, gate): (NATSRouter, MessageGate) = (self.router, self.router.gate)
        return try gate.admit(message, from: .unanswered(of: client)) { admitted in
            guard isDue(admitted.subject) else { return Clearance(admitted) }
            guard isRepeated else {
                _ = router.dispatch(admitted)
                return nil
            }
            let origin: MessageOrigin = admitted.origin
            gate.lend(admitted, from: origin) { run in
                gate.extend(&run, spelled: message.subject, origin, withPayloads: nextPayload)
            } to: { run in
                _ = router.dispatch(run)
            }
            return nil
        }
    }

    /// Returns a subject that the mappings may draw for a will, and that the client may not use.
    package func forbiddenSubject(ofWillOn subject: [UInt8]) -> [UInt8]? {
        client.space.mapper.destinations(of: subject).first { destination in
            destination.withUnsafeBytes {
                let isForbidden =
                    NATSReserved.isSubject($0) || client.space.reserves($0)
                    || client.session.permit?.admitPublish(to: $0, at: shard.now) == false
                if isForbidden { router.gate.logDenial(of: $0, client.session) }
                return isForbidden
            }
        }
    }

    // MARK: Subscriptions

    /// Returns whether the client may subscribe to a subject, and logs a refusal.
    package func admitSubscription(to subject: [UInt8], queue: [UInt8]?) -> Bool {
        router.admit(Interest(subject: subject, queue: queue, account: account), of: client)
    }

    /// Returns whether the client may have this many subscriptions, and counts a refusal.
    package func admit(subscriptionCount count: Int) -> Bool { nats.admit(count, for: client) }

    /// Returns whether the client's permissions let a message reach a subscription in `queue`.
    package func mayReceive(_ subject: UnsafeRawBufferPointer, queue: [UInt8]?) -> Bool {
        guard let permissions = client.session.permit?.permissions(toReceive: subject) else {
            return true
        }
        shard.work.charge(steps: permissions.subscribeRuleCount)
        return permissions.maySubscribe(to: subject, queue: queue)
            && !permissions.denies(subject, queue: queue)
    }

    /// Adds a subscription, unless the client has one with this ID.
    package func subscribe(sid: [UInt8], to subject: [UInt8], queue: [UInt8]?) {
        guard !isClosing, client.subscriptions[sid] == nil else { return }
        let interest = Interest(subject: subject, queue: queue, account: account)
        _ = router.hub.add(.client(client, sid: sid), interest)
        router.stallIfLinksAreFull(client)
    }

    package func unsubscribe(sid: [UInt8]) {
        if let id = client.subscriptions[sid] { router.hub.remove(id) }
    }

    // MARK: Output

    /// Appends to the output, unless the connection is closing.
    package func write(_ body: (inout [UInt8]) -> Void) {
        guard !isClosing else { return }
        body(&client.output.tail)
        router.hub.touch(client)
    }

    /// Counts messages that the codec has written itself; `bytes` is the size of their payloads.
    package func didWriteMessage(bytes: Int, count: Int = 1) {
        router.didWrite(count, bytes: bytes, copied: bytes + 64 * count, to: client)
    }

    /// Whether the socket is full, or the turn has produced much output for it.
    package var isCongested: Bool {
        client.unwritableSince != nil || client.output.count >= Self.congestedBytes
            || client.isOutputPostponed
    }

    /// Measures the client's memory again at the end of the turn.
    package func memoryChanged() { if !isClosing { router.hub.touch(client) } }
}
