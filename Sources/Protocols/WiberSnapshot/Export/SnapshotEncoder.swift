public import WiberBackup
import WiberBase
public import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberTopic

/// Turns the blocks of a backup into a snapshot in the format of nats-server 2.15.
///
/// The caller repeats ``advance()``, and takes the output. Each call does a bounded amount of work.
public struct SnapshotEncoder {
    /// The result of a step.
    public enum Step: Equatable, Sendable {
        /// The step has cost this much, in the units of copying one byte.
        case worked(Int)
        /// The next block of the backup must be added.
        case needsBlock
        /// All output has been produced.
        case done
    }

    /// The limits on one consumer's entry, which keep it below 16 MiB.
    private static let entriesMax = (pending: 1 << 16, exhausted: 1 << 18)
    private static let runBytesMax = 3 << 20

    private let ownSubject: [UInt8]
    private let first: Sequence
    /// The consumers that are not written yet.
    private var consumers: ArraySlice<StoredConsumer>
    private var plain = ByteQueue()
    private var output = ByteQueue()
    private var hasEnded = false

    /// Returns why a snapshot cannot carry these consumers, if it cannot.
    public static func refusal(of consumers: [StoredConsumer]) -> String? {
        consumers.first { $0.losesRetries(runBytesMax: runBytesMax) }.map {
            "Consumer \($0.definition.configuration.name) has more waiting retries than a snapshot"
                + " can carry. Use `wiber backup`, or take a snapshot without the consumers."
        }
    }

    /// Starts a snapshot; `state` is the JSON of the stream's state, which counts `consumers`.
    public init(_ topic: TopicBlock, state: [UInt8], consumers: [StoredConsumer]) {
        ownSubject = topic.configuration.defaultSubject.utf8
        first = topic.firstSequence
        self.consumers = consumers[...]
        output.append { $0 += S2Stream.identifier }
        plain.append { $0 += SnapshotEntry.magic }
        add(file: SnapshotEntry.stateName, state, time: topic.takenAt)
    }

    /// The number of bytes that ``take(_:)`` can return.
    public var outputCount: Int { output.count }

    /// Removes and returns up to `most` bytes of the snapshot.
    public mutating func take(_ most: Int) -> [UInt8] { Array(output.take(most)) }

    /// Compresses one frame, or writes one consumer.
    public mutating func advance() -> Step {
        if plain.count >= S2Block.compressedLengthMax || hasEnded && !plain.isEmpty {
            return .worked(4 * compress())
        }
        guard let consumer = consumers.popFirst() else { return hasEnded ? .done : .needsBlock }
        return .worked(32 * add(consumer))
    }

    /// Adds the next block of the backup, after ``Step/needsBlock``.
    public mutating func add(_ bytes: [UInt8]) throws(BackupError) {
        let block = try Block.decode(bytes[...])
        if block.kind == .end {
            plain.append(SnapshotEntry().encode)
            hasEnded = true
        }
        guard block.kind == .messages else { return }
        var rest = try MessageBlock(block).messages[...]
        while let isRemnant = rest.first?.isRemnant {
            let run = rest.prefix { $0.isRemnant == isRemnant }
            rest = rest.dropFirst(run.count)
            guard !isRemnant else {
                add(remnants: run)
                continue
            }
            ownSubject.withUnsafeBytes { ownSubject in
                plain.append { plain in
                    for message in run { Self.append(message, ownSubject, to: &plain) }
                }
            }
        }
    }

    /// Adds the next block of a backup of the topic's delay queue, before the topic's last block.
    public mutating func add(queueBlock bytes: [UInt8]) {
        output.append { S2Stream.append(.queue, bytes, to: &$0) }
    }

    /// Adds a frame of remnants, after all earlier messages.
    private mutating func add(remnants: ArraySlice<ImportedMessage>) {
        while !plain.isEmpty { _ = compress() }
        var (builder, writer) = (MessageBlockBuilder(), BlockWriter())
        for remnant in remnants {
            remnant.body.withUnsafeBytes { bytes in
                guard let body = try? MessageBody.decode(bytes) else { return }
                _ = builder.append(remnant.sequence, remnant.time, lamport: 0, body)
            }
        }
        let block = writer.block(.messages, builder.finish())
        output.append { S2Stream.append(.remnants, block, to: &$0) }
    }

    /// Compresses one frame, and returns the size of its contents.
    private mutating func compress() -> Int {
        let data = plain.take(S2Block.compressedLengthMax)
        output.append { output in
            data.withUnsafeBytes { S2Stream.appendFrame($0, to: &output) }
        }
        return data.count
    }

    private static func append(
        _ message: ImportedMessage,
        _ ownSubject: UnsafeRawBufferPointer,
        to plain: inout [UInt8]
    ) {
        message.body.withUnsafeBytes { encoded in
            // The block has checked each body.
            guard let body = try? MessageBody.decode(encoded) else { return }
            let subject = body.subject ?? ownSubject
            SnapshotEntry(
                nameLength: UInt64(subject.count),
                time: Int64(clamping: message.time.rawValue),
                sequence: message.sequence.rawValue,
                headerLength: UInt64(body.headers?.count ?? 0),
                payloadLength: UInt64(body.payload.count)
            ).encode(into: &plain)
            plain += subject
            if let headers = body.headers { plain += headers }
            plain += body.payload
        }
    }

    /// Adds a consumer's entry, and returns its size.
    private mutating func add(_ consumer: StoredConsumer) -> Int {
        let settings = consumer.definition.configuration
        let progress = consumer.portableProgress(
            from: first,
            pendingMax: Self.entriesMax.pending,
            exhaustedMax: Self.entriesMax.exhausted
        )
        var json = JSONWriter()
        json.object { json in
            json.key("config")
            json.rawValue(settings.snapshotJSON)
            json.object("state") { json in
                SnapshotProgress.write(progress, deliveriesMax: settings.deliveriesMax, into: &json)
                // The fields of nats-server end at the first message that waits for its turn.
                guard consumer.progress.needsOwnRecords else { return }
                consumer.portableRecords(runBytesMax: Self.runBytesMax).records.withUnsafeBytes {
                    json.field(SnapshotProgress.recordsField, base64: $0)
                }
            }
        }
        let name = SnapshotEntry.consumerPrefix + settings.name.utf8
        add(file: name, json.bytes, time: consumer.definition.created)
        return json.bytes.count
    }

    private mutating func add(file name: [UInt8], _ contents: [UInt8], time: Timestamp) {
        let entry = SnapshotEntry(
            nameLength: UInt64(name.count),
            time: Int64(clamping: time.rawValue),
            payloadLength: UInt64(contents.count)
        )
        plain.append { plain in
            entry.encode(into: &plain)
            plain += name
            plain += contents
        }
    }
}
