import WiberBase
import WiberClientProtocols

/// Encodes the messages of a run once for consecutive NATS subscribers that need the same bytes.
///
/// The bytes depend only on the subscription's ID and on the support for headers, and the
/// instances of one program usually agree in both.
final class RunEncoder {
    /// The number of subscriptions from which the further copy is likely to pay off.
    private static let subscriptionsMin: Int = 3

    /// The size of the headers and payloads, and the ``FanOut/ownBytes`` of all messages.
    let size: (carried: Int, own: Int)
    private let messages: UnsafeBufferPointer<NATSPublish>
    /// The subscriber for which ``bytes`` were written.
    private var last: (sid: [UInt8], hasHeaders: Bool)?
    private var bytes: [UInt8] = []

    /// Returns `nil` if there is too little to share.
    @inline(__always)
    static func make(_ messages: UnsafeBufferPointer<NATSPublish>, among count: Int) -> RunEncoder?
    {
        messages.isEmpty || count < subscriptionsMin ? nil : RunEncoder(messages)
    }

    private init(_ messages: UnsafeBufferPointer<NATSPublish>) {
        var size: (carried: Int, own: Int) = (0, 0)
        for message in messages {
            let fanOut: FanOut = FanOut(message, by: message.subject)
            size = (size.carried + fanOut.byteCount, size.own + fanOut.ownBytes)
        }
        self.size = size
        self.messages = messages
    }

    /// Returns all messages in the form that a subscriber needs.
    func encoded(sid: [UInt8], hasHeaders: Bool) -> [UInt8] {
        if let last, last.hasHeaders == hasHeaders, last.sid == sid { return bytes }
        var text: [UInt8] = exchange(&bytes, with: [])
        text.removeAll(keepingCapacity: true)
        text.reserveCapacity(size.own + messages.count * sid.count)
        for message in messages {
            NATSWriter.message(message, sid: sid, hasHeaders: hasHeaders, into: &text)
        }
        (bytes, last) = (text, (sid, hasHeaders))
        return text
    }
}
