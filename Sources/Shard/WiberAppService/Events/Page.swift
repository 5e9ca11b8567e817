import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberJSON
import WiberPeerProtocol
import WiberShardContext
import WiberSubject

/// All messages that a topic has in a range of sequences, which several streams share.
///
/// A sequence in the range that has no message was deleted.
final class Page {
    /// The matches after which a page is cut short, because its filters would stall the turn.
    private static let stepsMax = 1 << 17

    let start: Sequence
    private(set) var end: Sequence

    private let bytes: [UInt8]
    private let topicID: UInt64
    private let work: WorkMeter
    private var entries: [(sequence: Sequence, offset: Int, length: Int)] = []
    /// The events that a stream has needed so far.
    private var text: [UInt8] = []
    /// The place of each message's event in ``text``; empty until a stream needs it.
    private var events: [Range<Int>] = []
    /// The indices of the messages that each selection matches; `nil` before ``select(with:)``.
    private var selected: [SubscriptionID: [Int]]?
    private lazy var all = Array(entries.indices)

    /// Returns `nil` if the reply to a read from `start` is malformed.
    init?(_ reply: OriginReply, from start: Sequence, topicID: UInt64, _ work: WorkMeter) {
        (self.start, end, bytes) = (start, max(start, reply.next), reply.messages)
        (self.topicID, self.work) = (topicID, work)
        let isValid = bytes.withUnsafeBytes { bytes in
            var (reader, next) = (ByteReader(bytes), start)
            while reader.remaining > 0 {
                let offset = bytes.count - reader.remaining
                guard let message = try? OriginReply.message(&reader), message.body.subject != nil,
                    (next..<end).contains(message.sequence)
                else { return false }
                entries.append((message.sequence, offset, message.body.payload.count))
                next = message.sequence.next
            }
            return true
        }
        guard isValid else { return nil }
        events = Array(repeating: 0..<0, count: entries.count)
    }

    var count: Int { entries.count }
    var byteCount: Int { bytes.count }
    var isLarge: Bool { bytes.count > 2 * MessageSize.large }

    func sequence(at index: Int) -> Sequence { entries[index].sequence }

    /// The size of a message's payload, in bytes.
    func length(at index: Int) -> Int { entries[index].length }

    /// The index of the first message from `sequence` on, or ``count`` if there is none.
    func index(of sequence: Sequence) -> Int {
        Self.firstIndex(among: count) { entries[$0].sequence >= sequence }
    }

    /// Finds the messages of every selection in `table`, unless that has been done.
    func select(with table: inout SubjectTable) {
        guard selected == nil else { return }
        var (found, steps) = ([SubscriptionID: [Int]](), 0)
        for index in table.count > 0 ? entries.indices : 0..<0 {
            guard steps < Self.stepsMax else {
                end = entries[index].sequence
                entries.removeLast(entries.count - index)
                break
            }
            let ids = withSubject(at: index) { table.match($0).plain }
            for id in ids where found[id]?.last != index { found[id, default: []].append(index) }
            steps += 2 + ids.count + table.takeSteps()
        }
        work.charge(steps: steps + count)
        selected = found
    }

    /// The indices from `first` on of the messages of a selection, or of all messages.
    func matches(of selection: SubscriptionID?, from first: Int) -> ArraySlice<Int> {
        guard let selection else { return all[first...] }
        guard let indices = selected?[selection] else { return [] }
        return indices[Self.firstIndex(among: indices.count) { indices[$0] >= first }...]
    }

    func isDenied(at index: Int, by permissions: Permissions) -> Bool {
        withSubject(at: index) { permissions.denies($0, queue: nil) }
    }

    /// Appends the event of a message, which is the same for all streams.
    func appendEvent(at index: Int, to output: inout [UInt8]) {
        let range: Range<Int> = events[index].isEmpty ? format(at: index) : events[index]
        text.withUnsafeBytes { output.appendBytes(UnsafeRawBufferPointer(rebasing: $0[range])) }
    }

    private func format(at index: Int) -> Range<Int> {
        let id = EventID(topic: topicID, sequence: entries[index].sequence.rawValue)
        let start: Int = text.count
        // Base64 adds a third to a payload, and the names of the fields take about 128 bytes.
        if start == 0 { text.reserveCapacity(bytes.count / 3 * 4 + 128 * count) }
        withMessage(at: index) { message in
            work.charge(formatted: message.body.headers?.count ?? 0)
            EventWriter.append(nil, id: id, to: &text) { json in
                json.field("sequence", message.sequence.rawValue)
                json.field("time", message.time)
                if let time = message.body.eventTime { json.field("event_time", time) }
                json.fields(of: message.body)
            }
        }
        let range: Range<Int> = start..<text.count
        work.charge(bytes: min(4 * range.count, range.count + (4 << 20)) + 1_024)
        events[index] = range
        return range
    }

    private func withSubject<Value>(
        at index: Int,
        _ body: (UnsafeRawBufferPointer) -> Value
    ) -> Value {
        withMessage(at: index) { body($0.body.subject ?? .init(start: nil, count: 0)) }
    }

    private func withMessage<Value>(at index: Int, _ body: (Message) -> Value) -> Value {
        bytes.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes, at: entries[index].offset)
            guard let message = try? OriginReply.message(&reader) else {
                preconditionFailure("the initializer has read every message")
            }
            return body(message)
        }
    }

    /// Finds the first index that `isReached`, given that all later ones are too.
    private static func firstIndex(among count: Int, where isReached: (Int) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isReached(middle) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
