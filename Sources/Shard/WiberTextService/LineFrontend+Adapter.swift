import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberReplica
import WiberShardContext
import WiberTransport

/// The events of text-protocol connections, apart from their input.
extension LineFrontend: ClientAdapter {
    /// A connection may still turn out to use NATS, whose clients wait for INFO.
    func welcome(_ session: Session, nonce: String?) -> [UInt8] {
        nats.welcome(session, nonce: nonce)
    }

    func greeting(in bytes: UnsafeRawBufferPointer, _ policy: AccessPolicy) -> Greeting? {
        Greeting(bytes)
    }

    func refusal(_ notice: CloseNotice, after input: [UInt8]) -> [UInt8] {
        var bytes: [UInt8] = []
        if let (code, text) = notice.error { LineWriter.error(code, text, into: &bytes) }
        return bytes
    }

    func open(_ session: Session) { session.adapter = self }

    func setWritable(_ session: Session, _ isWritable: Bool) {
        session.unwritableSince = isWritable ? nil : shard.now
        proxy.setReading(isWritable, for: session.connection)
        clients.touch(session.connection)
        guard isWritable else { return }
        for subscription in session.text.subscriptions {
            if let slot = groups.slotOfGroup[subscription.group] { groups.markDirty(slot) }
        }
    }

    /// The node answers the outstanding requests first, which `printf … | nc` relies on.
    func inputEnded(_ session: Session) {
        session.text.hasInputEnded = true
        clients.touch(session.connection)
    }

    /// During a shutdown, the client first gets its outstanding replies.
    func close(_ session: Session, _ notice: CloseNotice) {
        guard notice.reason != .lameDuck else {
            if !session.text.isQuitting { clients.touch(session.connection) }
            session.text.isQuitting = true
            return
        }
        if let (code, text) = notice.error {
            shard.emit(.write(session.connection, session.lastOutput(code, text)))
        }
        shard.emit(.close(session.connection, reason: notice.reason.rawValue))
    }

    func permissionsChanged(_ session: Session) {
        review.review(session.text.subscribedTopics, of: session)
    }

    func subscriptionCount(of session: Session) -> Int { subscriptions.count(of: session) }

    var hasLeftovers: Bool { history.hasYielded || requests.lists.hasWork }

    func resume() {
        history.resumeYielded()
        requests.lists.resume()
    }

    func closed(_ session: Session) {
        subscriptions.removeAll(of: session)
        proxy.cancelReads(of: session.connection, topic: nil)
        history.cancelAll(of: session.connection)
        requests.lists.cancelAll(of: session.connection)
    }
}
