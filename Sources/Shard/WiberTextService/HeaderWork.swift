import WiberBase
import WiberShardContext

/// Charges the headers of one chunk as they are written as JSON, which can take many budgets.
struct HeaderWork {
    /// The headers that a reader writes even in a full turn, because it must read the chunk again.
    private static let bytesMin = 32 << 10

    private var byteCount = 0
    /// Whether the rest of the chunk must wait for a later turn.
    private(set) var mustYield = false

    mutating func charge(_ message: Message, to work: WorkMeter) {
        guard let headers = message.body.headers else { return }
        work.charge(formatted: headers.count)
        byteCount += headers.count
        mustYield = byteCount >= Self.bytesMin && work.isExhausted
    }
}
