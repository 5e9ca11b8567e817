import WiberBackup
import WiberBase
import WiberConsumer
import WiberMeta

/// The state of a topic at the start of one attempt to promote it.
final class FrozenTopic {
    let group: GroupID
    let history: UniqueID
    /// The settings after the promotion.
    let settings: TopicConfiguration
    let sequences: Range<Sequence>
    /// The sorted ranges of the messages that exist.
    let live: [Range<Sequence>]
    let positions: CopyPositions
    /// The consumers that have a dead-letter topic.
    let consumers: [StoredConsumer]
    /// The end of the messages that the deletions and the positions reflect, if it is known.
    let mark: Sequence?

    init(_ record: TopicRecord, _ outline: FetchedOutline, in role: AccountRole) {
        group = record.group
        history = outline.head.identity
        settings = record.configuration.portable
        sequences = outline.head.sequences
        live = outline.live
        var state = ConsumerState()
        for page in outline.pages {
            try? page.consumers?.records.withUnsafeBytes { try state.apply($0) }
        }
        positions = state.positions
        consumers = state.all.filter { $0.definition.configuration.deadLetterTopic != nil }
        // A closed primary that is promoted again has written its logs itself.
        let isOwn = history.low == role.identity
        mark = isOwn ? sequences.upperBound : OutlineMark.end(in: state.positions, of: history)
    }

    var name: ByteString { settings.name }
    var end: Sequence { sequences.upperBound }
    /// The time of creation on the primary.
    var created: Timestamp { Timestamp(history.high) }

    /// The messages whose effects may be missing.
    var tail: Range<Sequence> { suffix(from: mark ?? .zero) }

    func suffix(from start: Sequence) -> Range<Sequence> {
        min(max(start, sequences.lowerBound), end)..<end
    }

    /// Returns the first message from `start` on that exists.
    func firstLive(from start: Sequence) -> Sequence? {
        var candidates = live[...]
        while candidates.count > 1 {
            let middle = candidates.startIndex + candidates.count / 2
            candidates =
                live[middle - 1].upperBound > start ? candidates[..<middle] : candidates[middle...]
        }
        return candidates.first.flatMap { $0.upperBound > start ? max($0.lowerBound, start) : nil }
    }

    func has(_ sequence: Sequence) -> Bool { firstLive(from: sequence) == sequence }

    /// Returns a message's subject, which its body lacks if it is the topic's own.
    func subject(of body: MessageBody) -> [UInt8] {
        body.subject.map { Array($0) } ?? settings.defaultSubject.utf8
    }
}

extension [Range<Sequence>] {
    /// Creates the sorted ranges that cover some sequences.
    init(covering sequences: some Collection<Sequence>) {
        self = []
        for sequence in sequences.sorted() { extend(with: sequence) }
    }

    /// Adds a sequence that is not lower than any before.
    mutating func extend(with sequence: Sequence) {
        guard let last, last.upperBound >= sequence else { return append(sequence..<sequence.next) }
        self[count - 1] = last.lowerBound..<sequence.next
    }
}

extension MessageBody {
    /// Whether the message is no copy of another one, so that its headers were meant for this topic.
    var isOriginal: Bool {
        hops == 0 && internalID == nil
            && NATSHeaders.bytes(of: .source, in: headers) == nil
    }

    /// Returns the value of a header that is a sequence.
    func sequence(in header: Header) -> Sequence? {
        NATSHeaders.text(of: header, in: headers).flatMap { UInt64($0) }.map { Sequence($0) }
    }
}
