package import WiberBase

/// The outcome of ``MessageReader/find(_:_:completion:)``.
package enum MessageLookupResult {
    /// The message has this sequence, and is in this chunk.
    case found(Chunk, Sequence)
    /// No message matches, or the topic was deleted.
    case missing
    /// The message could not be read in time, or too many lookups are in progress.
    case failed
}
