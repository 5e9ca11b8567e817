import WiberBackup
import WiberBase
import WiberTopic

/// Extends one capture of a topic with the messages that a later capture has added.
///
/// The result ignores the deletions in between. Only the added messages are kept in memory.
struct BackupUnion {
    private let start: Sequence
    private var head: TopicBlock
    /// The payloads of the full blocks of added messages.
    private var added: [[UInt8]] = []
    private var addedCount: UInt64 = 0
    private var lastAdded = Sequence.zero
    private var builder = MessageBlockBuilder()
    private var writer = BlockWriter()
    /// The last sequence in the output so far.
    private var last = Sequence.zero

    init(_ earlier: TopicBlock, _ later: TopicBlock) {
        start = earlier.nextSequence
        head = later
        head.firstSequence = earlier.firstSequence
        head.totals = earlier.totals
    }

    /// Whether a message that was stored between the captures is missing so far.
    var hasGap: Bool { start.rawValue + addedCount != head.nextSequence.rawValue }

    /// Takes the next item of the later capture, all of which comes first.
    mutating func add(later item: BackupItem) throws {
        guard case .messages(let block) = item else { return }
        for message in block.messages where message.sequence >= start && !message.isRemnant {
            if builder.isFull { added.append(builder.finish()) }
            try message.body.withUnsafeBytes { bytes in
                let body = try MessageBody.decode(bytes)
                _ = builder.append(message.sequence, message.time, lamport: message.lamport, body)
            }
            head.totals.add(BackupTotals([message]))
            addedCount += 1
            lastAdded = message.sequence
        }
    }

    /// Returns the output for the next block of the earlier capture.
    mutating func convert(earlier item: BackupItem, _ block: Block) -> [UInt8] {
        switch item {
        case .topic: return writer.block(.topic, head.payload)
        case .messages(let messages):
            last = messages.last
            return writer.block(.messages, Array(block.payload))
        case .consumers(let old):
            let messages = takeAdded()
            let new = ConsumerBlock(
                last: last,
                nextSequence: head.nextSequence,
                records: old.records
            )
            return messages + writer.block(.consumers, new.payload)
        case .end(var end, _):
            let messages = takeAdded()
            end.last = last
            end.nextSequence = head.nextSequence
            end.totals = head.totals
            return messages + writer.block(.end, end.payload)
        case .users, .contents: return []
        }
    }

    private mutating func takeAdded() -> [UInt8] {
        guard builder.count > 0 else { return [] }
        var payloads = added + [builder.finish()]
        // A block of messages starts with the last sequence of the previous one.
        payloads[0].setInteger(last.rawValue, at: 0)
        last = lastAdded
        return payloads.flatMap { writer.block(.messages, $0) }
    }
}
