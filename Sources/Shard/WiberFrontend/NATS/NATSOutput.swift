import WiberBase
import WiberShardContext

/// A part of a message that several clients share.
///
/// It counts against the ``ClientMemory`` while any client's output holds it.
final class SharedPayload {
    let contents: SharedBytes
    private let memory: ClientMemory

    init(_ bytes: UnsafeRawBufferPointer, memory: ClientMemory) {
        contents = SharedBytes(bytes)
        self.memory = memory
        memory.chargeShared(bytes.count)
    }

    deinit { memory.chargeShared(-contents.bytes.count) }
}

/// The output that waits for a NATS client, in order.
struct NATSOutput {
    /// A finished part of the output.
    ///
    /// All pieces precede ``NATSOutput/tail``.
    private enum Piece {
        case own([UInt8])
        case shared(SharedPayload)
    }

    private var pieces: [Piece] = []
    private var pieceBytes = 0
    /// The part of ``count`` that is in shared payloads.
    private(set) var sharedBytes = 0
    /// The size of the longest large payload.
    private var largestBytes = 0
    /// The end of the output, to which everything except shared payloads is appended.
    var tail: [UInt8] = []

    /// The size of the output, in bytes.
    var count: Int { pieceBytes + tail.count }
    /// The size that counts towards `max_pending`, which one large message alone never exceeds.
    var pendingCount: Int { count - largestBytes }
    var isEmpty: Bool { tail.isEmpty && pieces.isEmpty }
    /// The memory that the output uses besides shared payloads, in bytes.
    var ownBytes: Int { count - sharedBytes + pieces.count * 64 }

    /// ``ownBytes`` and ``sharedBytes``, in one access.
    var memoryBytes: (own: Int, shared: Int) { (ownBytes, sharedBytes) }

    /// Reserves the capacity for a turn's output, unless there is output already.
    mutating func prepare(capacity: Int) { if isEmpty { tail.reserveCapacity(capacity) } }

    /// Moves a long tail into a piece of its exact size.
    ///
    /// A backlog in one array would take up to twice its size, and more while the array grows.
    mutating func compact() {
        guard tail.count >= 60 << 10 else { return }
        let piece = tail.withUnsafeBytes { [UInt8]($0) }
        pieces.append(.own(piece))
        pieceBytes += piece.count
        tail = []
    }

    /// Appends a reference to `payload` if there is one, and otherwise a copy of `bytes`.
    mutating func append(_ bytes: UnsafeRawBufferPointer, sharedAs payload: SharedPayload?) {
        guard let payload else { return tail.append(contentsOf: bytes) }
        if !tail.isEmpty { pieces.append(.own(tail)) }
        pieces.append(.shared(payload))
        pieceBytes += tail.count + payload.contents.bytes.count
        sharedBytes += payload.contents.bytes.count
        if bytes.count > MessageSize.large { largestBytes = max(largestBytes, bytes.count) }
        tail = []
    }

    mutating func removeAll() { self = NATSOutput() }

    /// Emits all output as writes, in order, and empties the buffer.
    mutating func drain(to connection: ConnectionID, _ emit: (ShardEffect) -> Void) {
        for piece in pieces {
            switch piece {
            case .own(let bytes): emit(.write(connection, bytes))
            case .shared(let payload): emit(.writeShared(connection, payload.contents))
            }
        }
        if !tail.isEmpty { emit(.write(connection, tail)) }
        removeAll()
    }
}
