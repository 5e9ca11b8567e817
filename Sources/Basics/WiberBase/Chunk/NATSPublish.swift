/// A published NATS message, whose parts are borrowed.
public struct NATSPublish {
    /// The maximum size of a subject, a reply subject or a queue name, in bytes.
    @inlinable public static var subjectMax: Int { 4_096 }

    /// Whether a subject can be one field of a protocol line.
    ///
    /// A space or a line break would end the field, and the rest would be read as other operations.
    /// The limit on the length leaves space for the prefixes that a node adds.
    public static func isDeliverable(_ subject: UnsafeRawBufferPointer) -> Bool {
        !subject.isEmpty && subject.count <= 2 * subjectMax
            && !ByteSearch.contains(subject) { $0 == 32 || $0 == 9 || $0 == 10 || $0 == 13 }
    }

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
