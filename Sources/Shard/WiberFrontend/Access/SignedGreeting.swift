package import WiberAuth
package import WiberBase

/// The first request of a connection, whose signature covers a body that may still be arriving.
package protocol SignedGreeting: AnyObject {
    /// The memory that the check holds in addition to the input, in bytes.
    var heldBytes: Int { get }

    /// Continues the check with all input so far, which starts with the request's head.
    func check(_ input: [UInt8], _ policy: AccessPolicy) -> SignatureProgress

    /// Returns the last bytes for a connection that is not admitted.
    func refusal(_ notice: CloseNotice) -> [UInt8]
}

/// The state of the check of a ``SignedGreeting``.
package enum SignatureProgress {
    /// More of the body must arrive, for which the client may need a reply first.
    case incomplete(reply: [UInt8])
    /// The node must confirm its stored users first.
    case awaitsUsers
    /// The user has signed the whole request.
    case verified(User)
    /// The request proves nothing; the user of the stated key and the reason are for the log.
    case refused(user: ByteString?, reason: String)
}
