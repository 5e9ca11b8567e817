import WiberBase
import WiberClientProtocols
import WiberTransport

extension ReplyQueue {
    /// Writes the replies to `out` as lines, up to the first pending entry.
    mutating func drain(into out: inout [UInt8]) {
        drain(into: &out) { reply, out in reply.write(into: &out) }
    }
}

extension PublishReply {
    /// Writes one text-protocol line for each publish.
    fileprivate func write(into out: inout [UInt8]) {
        for offset in 0..<UInt64(count) {
            switch self {
            case .stored(let first, _):
                LineWriter.ok(Sequence(first.rawValue &+ offset), isDuplicate: false, into: &out)
            case .duplicate(let first, _):
                LineWriter.ok(Sequence(first.rawValue &+ offset), isDuplicate: true, into: &out)
            case .stamped(let sequence, let isDuplicate, _),
                .named(let sequence, let isDuplicate, _, _):
                LineWriter.ok(sequence, isDuplicate: isDuplicate, into: &out)
            case .valued(let sequence, _, _):
                LineWriter.ok(sequence, isDuplicate: false, into: &out)
            case .rejected(_, let text, _): LineWriter.error(.rejected, text, into: &out)
            case .failed(let code, let text, _): LineWriter.error(code, text, into: &out)
            }
        }
    }
}
