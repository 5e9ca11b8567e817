package import NIOCore

extension Channel {
    /// Closes the connection with a TCP reset, which discards the output in the kernel too.
    ///
    /// After a normal close, the kernel keeps megabytes for a client that does not read. The client
    /// also learns of the end only after it has read them.
    package func reset() {
        // This is `struct linger`, switched on with a time of zero.
        _ = (self as? any SocketOptionProvider)?.unsafeSetSocketOption(
            level: .socket,
            name: .so_linger,
            value: (CInt(1), CInt(0))
        )
        close(promise: nil)
    }
}
