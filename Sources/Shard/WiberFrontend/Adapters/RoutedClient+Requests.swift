import WiberAuth
package import WiberBase
import WiberShardContext
import WiberSubject

/// The operations of a protocol that answers each request, and whose clients have no inbox.
extension RoutedClient {
    /// Publishes a message, unless neither a topic nor an imported service would take it.
    ///
    /// - Returns: A number for each topic that reports to ``ClientCodec/didStore(_:)``, or `nil`
    ///   if the message was not published.
    package func store(_ message: NATSPublish) throws(Refusal) -> Range<UInt64>? {
        try store(message) { _ = router.dispatch($0) }
    }

    /// Stores the first of `messages` as one run, in a topic that captures all of their subjects.
    ///
    /// No subscriber, import or leaf node gets them. A mapping that changes a subject still applies,
    /// and its message is a run of one. With `keepingOrder`, a message is stored only behind the
    /// previous one with its subject, which needs the feature level of release 0.5.
    ///
    /// - Returns: The number of messages in the run, and the result of ``store(_:)`` for all of them.
    package func store(
        firstOf messages: ArraySlice<NATSPublish>,
        onlyIn topic: GroupID,
        keepingOrder: Bool
    ) throws(Refusal) -> (count: Int, numbers: Range<UInt64>)? {
        guard let first = messages.first else { return nil }
        var count: Int = 1
        let numbers: Range<UInt64>? = try store(first) { admitted in
            guard admitted.subject.isEqual(to: first.subject) else {
                _ = router.dispatch(admitted)
                return
            }
            let rest: ArraySlice<NATSPublish> = messages.dropFirst()
            router.gate.lend(admitted, followedBy: rest, keepingOrder: keepingOrder) { run in
                count = run.messages.count
                router.intake.store(run, in: topic)
            }
        }
        return numbers.map { (count, $0) }
    }

    private func store(
        _ message: NATSPublish,
        with pass: (Admitted) -> Void
    ) throws(Refusal) -> Range<UInt64>? {
        shard.work.charge(bytes: 4 * (message.headers?.count ?? 0))
        return try router.gate.admit(message, from: .client(client)) { admitted in
            guard !APIDispatcher.mayTake(admitted.subject),
                admitted.soleTopic != nil || router.isCaptured(admitted.subject, in: client.space)
            else { return nil }
            didReceive(bytes: message.payload.count + (message.headers?.count ?? 0))
            let first = client.acknowledgements.nextNumber
            pass(admitted)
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

    /// Whether a mapping or an import may take a request to `subject` elsewhere.
    package func isRedirected(_ subject: UnsafeRawBufferPointer) -> Bool {
        client.space.mapper.covers(subject) || router.isImported(subject, in: client.space)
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
