package import WiberBase

/// The explanation for a client whose connection the node closes, which each protocol encodes.
package struct CloseNotice {
    package let reason: CloseReason
    /// nats-server's text for `-ERR`; `nil` if it closes the connection without one.
    package private(set) var title: String?
    /// The code and the full sentences for a protocol that can carry them.
    package private(set) var error: (code: ErrorCode, text: String)?

    /// Creates a notice without an error message.
    package init(_ reason: CloseReason) { self.reason = reason }

    package init(_ reason: CloseReason, title: String?, _ code: ErrorCode, _ text: String) {
        self.reason = reason
        self.title = title
        error = (code, text)
    }

    /// The most detailed explanation.
    package var text: String { error?.text ?? reason.rawValue }
}
