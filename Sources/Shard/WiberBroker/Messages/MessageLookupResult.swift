package import WiberBase

/// The outcome of ``MessageReader/find(_:_:readsAhead:completion:)``.
package enum MessageLookupResult {
    /// The message has this sequence, and the cursor is at it.
    case found(MessageCursor, Sequence)
    /// No message matches, or the topic was deleted.
    case missing
    /// The message could not be read in time, or too many lookups are in progress.
    case failed
}
