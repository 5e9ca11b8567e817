import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberJetStreamService
import WiberShardContext
import WiberTransport

/// The events of connections, which are the same for NATS clients and for those with a codec.
extension NATSFrontend: ClientAdapter {
    func welcome(_ session: Session, nonce: String?) -> [UInt8] {
        var bytes: [UInt8] = []
        session.infoVersion = announcer.infoVersion
        announcer.info(session.connection, session.address, on: session.port, nonce: nonce)
            .write(into: &bytes)
        return bytes
    }

    func greeting(in bytes: UnsafeRawBufferPointer, _ policy: AccessPolicy) -> Greeting? {
        Greeting(bytes)
    }

    func refusal(_ notice: CloseNotice, after input: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = []
        if let title = notice.title { NATSWriter.error(title, into: &bytes) }
        return bytes
    }

    func open(_ session: Session) {
        session.adapter = self
        _ = makeClient(session)
    }

    /// Turns a session into a client of the router, which takes over its buffers.
    func makeClient(_ session: Session) -> NATSClient {
        session.inbox = []
        session.channel.replies.isUnordered = true
        let client = NATSClient(
            session,
            in: sessions.spaces[session.account],
            pingInterval: shard.limits.clients.pingInterval(on: session.port),
            now: shard.now
        )
        client.output.tail = session.out
        session.out = []
        // The first INFO could not say that the client is in the system account.
        client.infoVersion = session.account == shard.accounts.system ? .max : session.infoVersion
        router.hub.clients[client.connection] = client
        router.hub.touch(client)
        return client
    }

    func receive(_ bytes: UnsafeRawBufferPointer, from session: Session) {
        guard let client = router.hub.clients[session.connection] else { return }
        receive(bytes, from: client)
        client.charge(sessions.clientMemory, at: shard.now)
        guard sessions.large.areAllowed, !client.isHeld else { return }
        let size = client.inbox.withUnsafeBytes { bytes in
            client.codec.map { $0.announcedSize(of: bytes) } ?? NATSScanner.announcedSize(in: bytes)
        }
        if let size, size > MessageSize.large { sessions.large.expect(size, from: session) }
    }

    func setWritable(_ session: Session, _ isWritable: Bool) {
        guard let client = router.hub.clients[session.connection] else { return }
        client.unwritableSince = isWritable ? nil : client.unwritableSince ?? shard.now
        if isWritable { router.hub.touch(client) }
    }

    /// The client may still read replies, but it leaves its queue groups because it cannot answer
    /// requests.
    func inputEnded(_ session: Session) {
        guard let client = router.hub.clients[session.connection] else { return }
        client.hasInputEnded = true
        router.hub.endAbandoned(of: client)
        router.hub.touch(client)
    }

    func flush(_ session: Session) {
        if let client = router.hub.clients[session.connection] {
            acknowledgeStored(client)
        } else if !session.out.isEmpty {
            shard.emit(.write(session.connection, session.out))
            session.out = []
        }
    }

    func close(_ session: Session, _ notice: CloseNotice) {
        guard let client = router.hub.clients[session.connection] else {
            return shard.emit(.close(session.connection, reason: notice.reason.rawValue))
        }
        router.close(client, notice)
    }

    func permissionsChanged(_ session: Session) {
        guard let client = router.hub.clients[session.connection] else { return }
        router.removeForbiddenSubscriptions(of: client)
    }

    func subscriptionCount(of session: Session) -> Int {
        router.hub.clients[session.connection]?.subscriptions.count ?? 0
    }

    func closed(_ session: Session) {
        guard let client = router.hub.clients.removeValue(forKey: session.connection) else {
            return
        }
        var unsent: [UInt8] = []
        if !client.isClosing { client.codec?.end(CloseNotice(.clientClosed), into: &unsent) }
        client.isClosing = true
        client.codec = nil
        client.output.removeAll()
        router.hub.endAbandoned(of: client)
        if let worker = session.worker.take() { router.apis.jetStream?.workerLeft(worker) }
    }
}
