import WiberBase
import WiberConsumer

/// Checks properties that must hold for any bytes that a peer or a disk gives as consumer records.
///
/// 1. Nothing traps.
///
/// 2. A checkpoint of the resulting state recreates that state.
///
/// 3. Applying a state's checkpoint to that state changes nothing.
enum ConsumerStateProbe {
    /// The start of the inputs that are records.
    static let prefix = Array("$CS.".utf8)

    static func check(_ records: UnsafeRawBufferPointer) {
        var state = ConsumerState()
        // The records before an invalid one stay applied, so the properties hold after an error.
        try? state.apply(records)
        let checkpoint = state.checkpoint
        invariant(
            applying(checkpoint, to: ConsumerState())?.checkpoint == checkpoint,
            "a checkpoint recreates the state"
        )
        invariant(
            applying(checkpoint, to: state)?.checkpoint == checkpoint,
            "a checkpoint changes nothing"
        )
    }

    private static func applying(_ pieces: [[UInt8]], to state: ConsumerState) -> ConsumerState? {
        try? pieces.reduce(into: state) { state, piece in
            try piece.withUnsafeBytes { try state.apply($0) }
        }
    }
}
