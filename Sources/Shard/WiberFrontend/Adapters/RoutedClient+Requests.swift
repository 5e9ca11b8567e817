import WiberAuth
package import WiberBase
import WiberShardContext

/// The operations of a protocol that answers each request, and whose clients have no inbox.
extension RoutedClient {
    /// Publishes a message, unless neither a topic nor an imported service would take it.
    ///
    /// With `topic`, which must capture the subject, no subscriber, import or leaf node gets the
    /// message. A mapping that changes the subject still applies.
    ///
    /// - Returns: A number for each topic that reports to ``ClientCodec/didStore(_:)``, or `nil`
    ///   if the message was not published.
    package func store(
        _ message: NATSPublish,
        onlyIn topic: GroupID?
    ) throws(Refusal) -> Range<UInt64>? {
        shard.work.charge(bytes: 4 * (message.headers?.count ?? 0))
        return try router.gate.admit(message, from: .client(client)) { admitted in
            guard !APIDispatcher.mayTake(admitted.subject),
                admitted.soleTopic != nil || router.isCaptured(admitted.subject, in: client.space)
            else { return nil }
            didReceive(bytes: message.payload.count + (message.headers?.count ?? 0))
            let first = client.acknowledgements.nextNumber
            if let topic, admitted.subject.elementsEqual(message.subject) {
                router.intake.store(admitted, in: topic)
            } else {
                _ = router.dispatch(admitted)
            }
            return first..<client.acknowledgements.nextNumber
        }
    }

    /// Sends a request with the client's permissions, and returns whether it has a receiver.
    ///
    /// The reply subject must be a private one that the adapter has chosen.
    package func request(_ message: NATSPublish) throws(Refusal) -> Bool {
        didReceive(bytes: message.payload.count)
        return try router.gate.admit(message, from: .request(of: client), router.dispatch)
            .hasReceiver
    }

    /// Logs a publish that the adapter has refused, because the client's permissions forbid it.
    package func logDenial(of subject: [UInt8]) {
        subject.withUnsafeBytes { router.gate.logDenial(of: $0, client.session) }
    }
}

extension NATSClient {
    /// Whether the client's subscriptions may be private, because only its adapter chooses them.
    var hasPrivateInbox: Bool { session.port == .application }
}
