package import WiberBase
package import WiberClientProtocols

/// The shared outcome of one or more consecutive publishes.
package enum PublishReply: Equatable {
    /// The messages were stored with consecutive sequences, starting at `first`.
    case stored(first: Sequence, count: UInt32)
    /// The messages had already been stored with consecutive sequences, starting at `first`.
    case duplicate(first: Sequence, count: UInt32)
    /// One message that is stored, with the logical clocks that its publisher asked for.
    case stamped(Sequence, isDuplicate: Bool, LogicalTime)
    /// The messages were not stored or, with the code `unknown`, may have been.
    case failed(LineErrorCode, String, count: UInt32)

    /// The number of publishes that the reply covers.
    package var count: UInt32 {
        switch self {
        case .stored(_, let count), .duplicate(_, let count), .failed(_, _, let count): count
        case .stamped: 1
        }
    }

    /// How many of the publishes are stored, now or as duplicates.
    var acknowledgedCount: UInt32 {
        if case .failed = self { 0 } else { count }
    }

    /// Writes one text-protocol line for each publish.
    func write(into out: inout [UInt8]) {
        for offset in 0..<UInt64(count) {
            switch self {
            case .stored(let first, _):
                LineWriter.ok(Sequence(first.rawValue &+ offset), isDuplicate: false, into: &out)
            case .duplicate(let first, _):
                LineWriter.ok(Sequence(first.rawValue &+ offset), isDuplicate: true, into: &out)
            case .stamped(let sequence, let isDuplicate, _):
                LineWriter.ok(sequence, isDuplicate: isDuplicate, into: &out)
            case .failed(let code, let text, _): LineWriter.error(code, text, into: &out)
            }
        }
    }
}
