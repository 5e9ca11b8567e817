import WiberBase
import WiberConsumer
import WiberPeerProtocol

/// The header `Wiber-Priority` of a publish.
enum PriorityHeader {
    /// Refuses a value that consumers would take for `normal` without the publisher's knowledge.
    static func check(in headers: UnsafeRawBufferPointer?) throws(PublishRefusal) {
        guard let headers, let value = NATSHeaders.value(of: MessagePriority.header, in: headers),
            MessagePriority(name: value) == nil
        else { return }
        let text = "Invalid Wiber-Priority: use high, normal or low. The message was not stored."
        throw PublishRefusal(.headerRefused, text)
    }
}
