package import WiberBase
package import WiberTransport

/// The parser and the writer of one ``RoutedClient``.
package protocol ClientCodec: AnyObject {
    /// Performs the complete operations in `bytes`, and returns the number of bytes consumed.
    func perform(_ bytes: UnsafeRawBufferPointer) -> Int

    /// Returns the size of the incomplete operation at the start of `bytes`, if it is known.
    func announcedSize(of bytes: UnsafeRawBufferPointer) -> Int?

    /// Writes the part of a message that precedes its payload, or returns `false` to skip it.
    ///
    /// `target` is the subject by which the message was routed to the subscription `sid`. This is
    /// called in the middle of routing, so it must call no other component.
    ///
    /// `cache` lasts as long as the message. Keep everything in it whose cost grows with the
    /// message, because one message can match thousands of subscriptions.
    func writeHead(
        of message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        sid: [UInt8],
        cache: inout AnyObject?,
        into output: inout [UInt8]
    ) -> Bool

    /// Takes the outcome of messages from ``RoutedClient/store(_:)``, and calls no other component.
    func didStore(_ run: StoredRun)

    /// Notes that all output has gone to a socket with space, and calls no other component.
    func didSendOutput()

    /// Writes the last bytes of a connection that is ending, and is called once.
    ///
    /// It must call no other component either.
    func end(_ notice: CloseNotice, into output: inout [UInt8])

    /// The memory that the codec holds for `client_memory`, in bytes.
    var memoryBytes: (publishes: Int, deliveries: Int, subscriptions: Int) { get }

    /// The same object, if the client is another server.
    var server: (any ServerCodec)? { get }
}

extension ClientCodec {
    package var server: (any ServerCodec)? { nil }
    package func didStore(_ run: StoredRun) {}
    package func didSendOutput() {}
}

/// The shared outcome of consecutive publishes of a ``RoutedClient`` to one topic.
package struct StoredRun {
    /// The connection's numbers of the publishes.
    package let numbers: Range<UInt64>
    package let outcome: PublishReply
    /// The name of the topic that has captured them.
    package let topic: ByteString
    package let isDelayed: Bool
    package let isJob: Bool
}
