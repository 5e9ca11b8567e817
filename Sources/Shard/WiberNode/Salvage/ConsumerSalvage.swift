import WiberBase
import WiberConsumer

/// Replays the state entries of a log in which entries may be missing.
///
/// A missing entry may have listed messages as unacknowledged, which later entries do not repeat.
/// The consumers then go back to their ack floors, unless a complete checkpoint follows the damage.
struct ConsumerSalvage {
    private var state = ConsumerState()
    private var stateFrom = LogIndex.zero
    private var lastIndex: LogIndex?
    private var hasState = false
    /// The last entry that is missing or invalid, including those before the log's start.
    private var lastMissing = LogIndex.zero
    private var hasHole = false

    /// Whether entries that the consumers depend on are missing.
    var isDamaged: Bool { hasState && (stateFrom == .zero || stateFrom <= lastMissing) }

    /// The entry from which a second replay avoids all damage, if the first one met some.
    ///
    /// The first replay may have missed a deletion, which a checkpoint does not repeat.
    var cleanStart: LogIndex? { hasHole && hasState && !isDamaged ? stateFrom : nil }

    /// Applies the next readable entry.
    mutating func add(_ chunk: Chunk) {
        let header = chunk.header
        if header.index.previous != lastIndex {
            lastMissing = header.index.previous
            hasHole = lastIndex != nil
        }
        (lastIndex, hasState) = (header.index, header.hasState)
        state.positions.follow(header.id)
        if header.kind == .state {
            do {
                stateFrom = try StateEntry.apply(chunk, to: &state).stateFrom
            } catch {
                (lastMissing, hasHole) = (header.index, true)
            }
        }
        if !hasState { (state, stateFrom) = (ConsumerState(), .zero) }
    }

    /// The consumers of a topic whose next message gets `nextSequence`.
    func consumers(nextSequence: Sequence) -> ConsumerState {
        var consumers = state
        consumers.rewind(toEnd: nextSequence, areRecordsLost: isDamaged)
        return consumers
    }
}
