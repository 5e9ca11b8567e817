import WiberBase

/// The schedule for overwriting the write-ahead log.
///
/// One pass covers all of it, for all topics.
struct WALOverwrite {
    var passesBegun: UInt64 = 0
    var passesDone: UInt64 = 0
    /// Whether any topic had an erasure pending at the last sweep.
    var isPending = false
    /// Whether an erasure is waiting for the next pass.
    var isRequested = false
    /// The earliest time for the next pass.
    var due = Instant.zero
    /// The time at which the rate limit last granted bytes.
    var allowedAt = Instant.zero
    /// Whether the previous process may have left a pass unfinished that no log still asks for.
    var isInherited = false

    /// Whether the pass that replaces such an unfinished one has yet to end.
    var owesFirstPass: Bool { isInherited && passesDone == 0 }
}
