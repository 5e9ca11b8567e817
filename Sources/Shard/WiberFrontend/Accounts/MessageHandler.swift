import WiberBase
import WiberConsumer

/// A part of this node that subscribes to a subject, and gets messages from all nodes.
protocol MessageHandler: AnyObject {
    /// Takes a message that was routed by `target`, and returns whether it has a receiver.
    ///
    /// `sender` is `nil` unless a NATS client of this node has published the message.
    func receive(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        in space: AccountSpace,
        from sender: NATSClient?
    ) -> Bool

    /// Returns how well the final receivers of a subject can be reached.
    func reach(of subject: [UInt8], in space: AccountSpace) -> Reach
}

/// The handler of a subscription that exists only to be announced.
final class Placeholder: MessageHandler {
    func receive(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        in space: AccountSpace,
        from sender: NATSClient?
    ) -> Bool { false }

    func reach(of subject: [UInt8], in space: AccountSpace) -> Reach { .none }
}

/// The handler that passes each message to a closure.
final class Receiver: MessageHandler {
    private let body: (NATSPublish) -> Void

    init(_ body: @escaping (NATSPublish) -> Void) { self.body = body }

    func receive(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        in space: AccountSpace,
        from sender: NATSClient?
    ) -> Bool {
        body(message)
        return true
    }

    func reach(of subject: [UInt8], in space: AccountSpace) -> Reach { .open }
}
