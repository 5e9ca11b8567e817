/// The replies that one client connection is waiting for.
package final class ReplyChannel {
    /// The requests that are waiting, and the replies that have not been sent.
    package var replies = ReplyQueue()
    /// Whether the connection is in the list of those to flush at the end of the turn.
    package var isTouched = false
}
