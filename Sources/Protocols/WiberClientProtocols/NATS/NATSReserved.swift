/// The subjects that nats-server reserves for internal use.
///
/// Wiber rejects the same subjects as nats-server, although it does not use all of them.
public enum NATSReserved {
    /// The start of the subjects on which only the nodes of a cluster send and receive.
    public static let privatePrefix = "_W_."

    /// The last byte of an import's reply subject that leads to a private subject.
    public static let privateReplyMark = UInt8(ascii: "~")

    /// Whether only a part of a node reads the replies to a subject, possibly through imports.
    public static func isReadByNode(_ reply: UnsafeRawBufferPointer) -> Bool {
        isPrivate(reply) || reply.last == privateReplyMark && reply.starts(with: "_R_.".utf8)
    }

    /// Whether a subject starts with ``privatePrefix``.
    @inlinable
    public static func isPrivate(_ subject: UnsafeRawBufferPointer) -> Bool {
        subject.count > 4 && subject[0] == UInt8(ascii: "_") && subject[1] == UInt8(ascii: "W")
            && subject[2] == UInt8(ascii: "_") && subject[3] == UInt8(ascii: ".")
    }

    /// Whether clients may not publish to `subject`.
    public static func isSubject(_ subject: UnsafeRawBufferPointer) -> Bool {
        switch subject.first {
        case UInt8(ascii: "_"): begins(subject, "_GR_.", more: 1) || isPrivate(subject)
        case UInt8(ascii: "$"): begins(subject, "$NRG.", more: 0)
        default: false
        }
    }

    /// Whether clients may not use `reply` as a reply subject.
    public static func isReply(_ reply: UnsafeRawBufferPointer) -> Bool {
        switch reply.first {
        case UInt8(ascii: "_"):
            begins(reply, "_R_.", more: 0) || begins(reply, "_GR_.", more: 1) || isPrivate(reply)
        case UInt8(ascii: "$"): begins(reply, "$JS.ACK.", more: 1)
        default: false
        }
    }

    /// Whether `subject` has the prefix `start`, followed by at least `more` bytes.
    private static func begins(
        _ subject: UnsafeRawBufferPointer,
        _ start: StaticString,
        more: Int
    ) -> Bool {
        let count = start.utf8CodeUnitCount
        return subject.count >= count + more
            && (0..<count).allSatisfy { subject[$0] == start.utf8Start[$0] }
    }
}
