/// A published NATS message, whose parts are borrowed.
public struct NATSPublish {
    /// The maximum size of a subject, a reply subject or a queue name, in bytes.
    @inlinable public static var subjectMax: Int { 4_096 }

    /// The destination subject.
    public var subject: UnsafeRawBufferPointer
    /// The reply subject.
    public var reply: UnsafeRawBufferPointer?
    /// The header block with its empty line; `nil` for `PUB`.
    public var headers: UnsafeRawBufferPointer?
    /// The application's data.
    public var payload: UnsafeRawBufferPointer

    /// Creates a message.
    @inlinable
    public init(
        subject: UnsafeRawBufferPointer,
        reply: UnsafeRawBufferPointer? = nil,
        headers: UnsafeRawBufferPointer? = nil,
        payload: UnsafeRawBufferPointer
    ) {
        self.subject = subject
        self.reply = reply
        self.headers = headers
        self.payload = payload
    }
}
