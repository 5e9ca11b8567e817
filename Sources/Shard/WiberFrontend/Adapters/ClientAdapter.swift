package import WiberAuth

/// A client protocol, which translates the events of its connections into calls to the broker.
///
/// The ``Frontend`` does the part that is the same for all protocols. It authenticates a
/// connection, gives it an account, permissions and limits, and counts its memory. An adapter sees
/// no input before that is done (docs/design/protocols.md#adapters).
package protocol ClientAdapter: AnyObject {
    /// Returns the bytes that the node sends first; `nonce` is the text for an NKey to sign.
    func welcome(_ session: Session, nonce: String?) -> [UInt8]

    /// Reads the credentials at the start of a connection's input; `nil` if more is needed.
    func greeting(in bytes: UnsafeRawBufferPointer, _ policy: AccessPolicy) -> Greeting?

    /// Returns the last bytes for a connection that has sent `input`, and is not admitted.
    func refusal(_ notice: CloseNotice, after input: [UInt8]) -> [UInt8]

    /// Takes over a connection that has its account.
    func open(_ session: Session)

    /// Performs the complete operations in a client's input, and keeps the rest.
    func receive(_ bytes: UnsafeRawBufferPointer, from session: Session)

    /// Pauses or resumes the output when a client's socket becomes full or writable again.
    func setWritable(_ session: Session, _ isWritable: Bool)

    /// Handles a client that has closed its side of the connection.
    func inputEnded(_ session: Session)

    /// Writes the replies that have become ready, and resumes input that was waiting for them.
    func flush(_ session: Session)

    /// Tells a client why it is disconnected, and closes its connection.
    func close(_ session: Session, _ notice: CloseNotice)

    /// Releases the state of a connection that has ended, even if it was never opened.
    func closed(_ session: Session)

    /// Ends whatever a client may no longer receive, after a reload has changed its permissions.
    func permissionsChanged(_ session: Session)

    /// The number of a client's subscriptions, for the limit of its account.
    func subscriptionCount(of session: Session) -> Int

    /// Checks all connections for timeouts, about once a second.
    func sweep()

    /// Whether ``resume()`` or ``endTurn()`` has work, so that the next turn should start at once.
    var hasLeftovers: Bool { get }

    /// Continues with the work that the last turn left over.
    func resume()

    /// Completes the output of a turn, before it is sent.
    func endTurn()

    /// Performs the work that is due about ten times a second.
    func advance()

    /// Applies reloaded accounts and mappings.
    func reload()
}

extension ClientAdapter {
    package var hasLeftovers: Bool { false }
    package func resume() {}
    package func endTurn() {}
    package func advance() {}
    package func reload() {}
}

/// A protocol whose clients publish and subscribe on subjects, in the same way as NATS clients.
///
/// Its ``open(_:)`` gives each connection a ``ClientCodec``. Buffers, backpressure and the handling
/// of slow consumers are then those of NATS clients.
package protocol RoutedAdapter: ClientAdapter {
    var routing: SubjectRouting { get }
}

extension RoutedAdapter {
    package func receive(_ bytes: UnsafeRawBufferPointer, from session: Session) {
        routing.nats.receive(bytes, from: session)
    }

    package func setWritable(_ session: Session, _ isWritable: Bool) {
        routing.nats.setWritable(session, isWritable)
    }

    package func inputEnded(_ session: Session) { routing.nats.inputEnded(session) }

    package func flush(_ session: Session) { routing.nats.flush(session) }

    package func close(_ session: Session, _ notice: CloseNotice) {
        routing.nats.close(session, notice)
    }

    package func permissionsChanged(_ session: Session) { routing.nats.permissionsChanged(session) }

    package func subscriptionCount(of session: Session) -> Int {
        routing.nats.subscriptionCount(of: session)
    }

    package func closed(_ session: Session) { routing.detach(session) }
}
