package import WiberBase
import WiberConsumer
import WiberShardContext
import WiberSubject
import WiberTransport

/// The router, as the adapters outside this target use it.
package final class SubjectRouting {
    /// The outcome of a publish.
    package struct Outcome {
        /// Whether a subscriber gets the message, on this node or on another.
        package let hasReceiver: Bool
        /// The topic that captures the subject, in which the caller must store the message.
        package let topic: GroupID?
    }

    let nats: NATSFrontend
    private let router: NATSRouter

    init(_ nats: NATSFrontend) {
        self.nats = nats
        router = nats.router
    }

    /// Makes a connection a client of the router, with the codec that `makeCodec` returns.
    package func attach(_ session: Session, _ makeCodec: (RoutedClient) -> any ClientCodec) {
        let client = nats.makeClient(session)
        client.codec = makeCodec(RoutedClient(client, nats))
    }

    /// Removes the client of a connection that has ended.
    package func detach(_ session: Session) { nats.closed(session) }

    /// Applies an account's mappings to the subject of a publish; `nil` if they drop the message.
    package func map(_ subject: [UInt8], in account: AccountName) -> [UInt8]? {
        switch subject.withUnsafeBytes({ router.hub.spaces[account].mapper.map($0) }) {
        case nil, .unchanged: subject
        case .changed(let mapped): mapped
        case .dropped: nil
        }
    }

    /// Delivers a publish to the subscribers and the importers of its subject.
    package func publish(
        _ message: NATSPublish,
        in account: AccountName,
        from sender: RoutedClient?
    ) -> Outcome {
        let client = sender?.isClosing == false ? sender?.client : nil
        let space = router.hub.spaces[account]
        let routing = router.route(message, in: space, from: client, storedHops: 0)
        return Outcome(hasReceiver: routing.hasReceiver, topic: routing.topic)
    }

    /// Returns the topic that captures a subject.
    package func topic(
        capturing subject: UnsafeRawBufferPointer,
        in account: AccountName
    ) -> GroupID? {
        router.hub.spaces[account].match(subject).plain.compactMap { id -> GroupID? in
            guard case .topic(let group)? = router.hub[id]?.target else { return nil }
            return group
        }.min()
    }

    /// Stores a message without waiting for the outcome, unless the topic's outbox is full.
    package func store(_ message: NATSPublish, in topic: GroupID) {
        router.store(message, in: topic, hops: 0)
    }

    /// Sends a message of this node, and returns whether it has a receiver.
    package func send(_ message: NATSPublish, in account: AccountName) -> Bool {
        router.route(message, in: router.hub.spaces[account], from: nil, followsLinks: false)
            .hasReceiver
    }

    /// Subscribes a part of this node for good, and tells the other nodes at once.
    package func listen(to subject: [UInt8], in account: AccountName, _ inbox: any NodeInbox) {
        let interest = Interest(subject: subject, queue: nil, account: account)
        _ = router.hub.add(.handler(InboxHandler(inbox)), interest)
        router.flushChanges()
    }
}

/// A receiver of messages in a target above this one.
package protocol NodeInbox: AnyObject {
    /// Takes a message in the middle of routing, and so must call no other component.
    func receive(_ message: NATSPublish, by target: UnsafeRawBufferPointer)

    /// Whether anything still waits for messages on a subject.
    func expects(_ subject: UnsafeRawBufferPointer) -> Bool
}

private final class InboxHandler: MessageHandler {
    private unowned let inbox: any NodeInbox

    init(_ inbox: any NodeInbox) { self.inbox = inbox }

    func receive(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        in space: AccountSpace,
        from sender: NATSClient?
    ) -> Bool {
        inbox.receive(message, by: target)
        return true
    }

    func reach(of subject: [UInt8], in space: AccountSpace) -> Reach {
        subject.withUnsafeBytes { inbox.expects($0) } ? .open : .none
    }
}
