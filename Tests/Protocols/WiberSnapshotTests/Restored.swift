import Foundation
import WiberBackup
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberTopic

@testable import WiberSnapshot

/// The contents of a topic after the blocks of a snapshot are imported.
struct Restored {
    var messages: [ImportedMessage] = []
    var consumers = ConsumerState()
    var next = Sequence.zero
    var foreignSubjects: [ByteString] = []
    var largestWork = 0

    static let now = Timestamp(1 << 61)
    static var topic: TopicConfiguration {
        var topic = TopicConfiguration(name: "S", replicas: 1)
        topic.subjects = ["s.>"]
        return topic
    }

    var sequences: [UInt64] { messages.map(\.sequence.rawValue) }

    init(
        _ snapshot: [UInt8],
        chunkSize: Int = .max,
        topic: TopicConfiguration = topic,
        state: SnapshotState = SnapshotState()
    ) throws {
        let limits = SnapshotDecoder.Limits(payload: 1 << 20, consumers: 1 << 20)
        var decoder = SnapshotDecoder(topic: topic, state: state, limits: limits, now: Self.now)
        var rest = snapshot[...]
        while case let step = try decoder.advance(), step != .done {
            largestWork = max(largestWork, decoder.takeWork())
            if case .block(let block) = step { try add(Block.decode(block[...])) }
            guard step == .needsInput else { continue }
            if rest.isEmpty { decoder.endInput() }
            rest.prefix(chunkSize).withUnsafeBytes { decoder.append($0) }
            rest = rest.dropFirst(chunkSize)
        }
        foreignSubjects = decoder.foreignSubjects
    }

    /// Returns a field of the message with this sequence.
    func field<Value>(of sequence: UInt64, _ read: (MessageBody) -> Value?) throws -> Value? {
        try messages.first { $0.sequence.rawValue == sequence }?.body.withUnsafeBytes {
            read(try MessageBody.decode($0))
        }
    }

    private mutating func add(_ block: Block) throws {
        switch block.kind {
        case .messages: messages += try MessageBlock(block).messages
        case .consumers:
            try ConsumerBlock(block).records.withUnsafeBytes { try consumers.apply($0) }
        case .removals:
            let ranges = try RemovalBlock(block).ranges
            messages.removeAll { message in ranges.contains { $0.contains(message.sequence) } }
        case .end, .topic, .contents, .outline, .objects, .users, .userPage, .contentsWithUsers:
            next = try EndBlock(block).nextSequence
        }
    }
}

/// Returns the snapshot that a release of nats-server took of the stream `S`.
///
/// The stream keeps two messages per subject, and got twelve. The odd ones have IDs, and 7 has 100,000
/// bytes. Message 1 exceeded the limit, 4 and 12 were deleted, and 6 was erased. The consumer `work`
/// allows two deliveries. It has delivered 3 and 9 once and 5 twice, and has given up on 8. The other
/// consumer has a long name, and starts after the last message.
func sample(_ release: String) throws -> [UInt8] {
    let folder = URL(filePath: #filePath).deletingLastPathComponent()
    return Array(try Data(contentsOf: folder.appending(path: "Samples/\(release).s2")))
}

func compressed(_ plain: [UInt8]) -> [UInt8] {
    var stream = S2Stream.identifier
    for start in stride(from: 0, to: plain.count, by: S2Block.compressedLengthMax) {
        plain[start...].prefix(S2Block.compressedLengthMax).withUnsafeBytes {
            S2Stream.appendFrame($0, to: &stream)
        }
    }
    return stream
}

func decompressed(_ bytes: [UInt8]) throws -> [UInt8] {
    try bytes.withUnsafeBytes { bytes in
        var (reader, stream, plain) = (ByteReader(bytes), S2Stream(), [UInt8]())
        while reader.remaining > 0 { try stream.read(&reader, into: &plain) }
        return plain
    }
}
