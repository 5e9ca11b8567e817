import WiberBackup
import WiberBase

/// Turns a topic in an archive into the blocks of a backup (docs/design/backups.md#manifests).
struct ArchiveConversion {
    /// The sequences of one object that the topic still had, and their totals.
    private typealias Part = (sequences: Range<Sequence>, totals: BackupTotals)

    private let topic: ArchivedTopic
    private var reader: ArchiveReader
    private var parts: ArraySlice<Part> = []
    private var totals = BackupTotals()
    private var writer = BlockWriter()

    /// Counts the messages, for which it reads an object that retention has begun to delete.
    init(_ topic: ArchivedTopic, in access: StoreAccess, requiresEncryption: Bool) async throws {
        self.topic = topic
        reader = try ArchiveReader(topic, in: access, requiresEncryption: requiresEncryption)
        guard topic.manifest.consumers.allSatisfy({ $0.count <= ConsumerBlock.recordsMax }) else {
            throw ArchiveError.damaged(
                object: topic.folder + "/" + topic.manifestName.file,
                reason: "a record of its consumers is too long"
            )
        }
        for object in topic.objects {
            var part = (object.sequences.clamped(to: topic.sequences), BackupTotals(object))
            if part.0 != object.sequences {
                var counted = BackupTotals()
                try await reader.read(part.0) { counted.add($0, within: $1) }
                part.1 = counted
            }
            if part.1.messages > 0 { parts.append(part) }
            totals.add(part.1)
        }
    }

    /// Returns the first block, whose ID depends only on the manifest, so that a restore resumes.
    mutating func begin() -> (BackupItem, ArraySlice<UInt8>) {
        let manifest = topic.manifest
        let bytes = manifest.encoded
        let checksum = CRC32C.checksum(bytes, in: 8..<bytes.count)
        let block = TopicBlock(
            backup: UniqueID(high: manifest.takenAt.rawValue, low: UInt64(checksum) << 32 | 1),
            takenAt: manifest.takenAt,
            firstSequence: manifest.firstSequence,
            nextSequence: manifest.nextSequence,
            totals: totals,
            configuration: manifest.configuration
        )
        return (.topic(block), writer.block(.topic, block.payload)[...])
    }

    /// Returns the sequence before which a restore can leave the messages in their objects.
    ///
    /// It copies the newest object, and those from the first one with an ID in the window on,
    /// because a node finds IDs only in its log.
    mutating func borrowableEnd(keepsIDs: Bool, now: Timestamp) async throws -> Sequence {
        guard let newest = parts.last else { return .zero }
        let settings = topic.manifest.configuration
        let since = Timestamp(now.rawValue - min(now.rawValue, settings.dedupWindow))
        var end = newest.sequences.lowerBound
        var scanner = reader
        for object in topic.objects
        where keepsIDs && settings.dedupKey != .none && object.lastTime >= since
            && object.sequences.upperBound <= end
        {
            try await scanner.read(object.sequences.clamped(to: topic.sequences)) { chunk, _ in
                guard chunk.header.hasIDs || settings.dedupKey == .content, chunk.lastTime >= since
                else { return }
                end = object.sequences.lowerBound
            }
        }
        return end > parts[parts.startIndex].sequences.lowerBound ? end : .zero
    }

    /// Visits the blocks with which a topic takes over the objects before `end` in place.
    mutating func borrow(
        before end: Sequence,
        _ visit: (ObjectBlock) async throws -> Void
    ) async throws {
        let lender = topic.manifest.configuration.borrowed.folders.count + 1
        var block = ObjectBlock()
        for var range in topic.manifest.ranges where range.sequences.upperBound <= end {
            var next = range.sequences.lowerBound
            func skip(to sequence: Sequence) {
                if next < sequence { block.entry.gaps.append(next..<sequence) }
            }
            if let part = parts.first, range.sequences.contains(part.sequences.lowerBound) {
                parts.removeFirst()
                block.totals.add(part.totals)
                if part.totals.messages == part.sequences.sequenceCount {
                    skip(to: part.sequences.lowerBound)
                    next = part.sequences.upperBound
                } else {
                    try await reader.read(part.sequences) { chunk, sequences in
                        chunk.forEachMessage(from: sequences.lowerBound) { message in
                            guard message.sequence < sequences.upperBound else { return false }
                            skip(to: message.sequence)
                            next = message.sequence.next
                            return true
                        }
                    }
                }
            }
            skip(to: range.sequences.upperBound)
            if range.name.lender == 0 { range.name.lender = lender }
            block.entry.ranges.append(range)
            guard
                block.entry.approximateSize >= ObjectBlock.target
                    || range.sequences.upperBound == end
            else { continue }
            try await visit(block)
            block = ObjectBlock()
        }
    }

    /// Leaves out the objects that end with `last` or before, and returns their totals.
    ///
    /// The newest object stays, because the final blocks name its last message.
    mutating func skip(through last: Sequence) -> BackupTotals {
        var skipped = BackupTotals()
        while parts.count > 1, let part = parts.first, part.sequences.upperBound.previous <= last {
            skipped.add(parts.removeFirst().totals)
        }
        return skipped
    }

    /// Visits the blocks after the first one.
    ///
    /// - Throws: ``ArchiveError``, ``ClientError`` if the cluster that writes the topic has deleted
    ///   some of its messages meanwhile, and the errors of `visit`.
    mutating func finish(
        _ visit: (BackupItem, ArraySlice<UInt8>) async throws -> Void
    ) async throws {
        var messages = MessageBlocks(writer)
        for part in parts {
            var found = BackupTotals()
            try await reader.read(part.sequences) { chunk, sequences in
                for bytes in messages.add(chunk, within: sequences, counting: &found) {
                    try await visit(.messages(try MessageBlock(try Block.decode(bytes))), bytes)
                }
            }
            guard found == part.totals else { throw reader.changed }
        }
        if let bytes = messages.flush() {
            try await visit(.messages(try MessageBlock(try Block.decode(bytes))), bytes)
        }
        writer = messages.writer
        let (last, manifest) = (messages.last, topic.manifest)
        for records in manifest.consumers {
            let block = ConsumerBlock(
                last: last,
                nextSequence: manifest.nextSequence,
                records: records
            )
            try await visit(.consumers(block), writer.block(.consumers, block.payload)[...])
        }
        let end = EndBlock(
            last: last,
            nextSequence: manifest.nextSequence,
            totals: totals,
            consumers: manifest.consumerCount
        )
        let bytes = writer.block(.end, end.payload)[...]
        let entry = ContentsBlock.Entry(
            name: ByteString(topic.name),
            checksum: try Block.decode(bytes).checksum,
            totals: totals,
            consumers: end.consumers
        )
        try await visit(.end(end, entry), bytes)
    }
}

/// Packs the messages of chunks into blocks.
private struct MessageBlocks {
    private(set) var writer: BlockWriter
    private var builder = MessageBlockBuilder()
    /// The sequence of the last message that was added.
    private(set) var last = Sequence.zero

    init(_ writer: BlockWriter) { self.writer = writer }

    /// Adds a chunk's messages within `sequences`, and returns the blocks that became full.
    mutating func add(
        _ chunk: Chunk,
        within sequences: Range<Sequence>,
        counting totals: inout BackupTotals
    ) -> [ArraySlice<UInt8>] {
        var blocks: [ArraySlice<UInt8>] = []
        chunk.forEachMessage(from: sequences.lowerBound) { message in
            guard message.sequence < sequences.upperBound else { return false }
            if builder.isFull, let block = flush() { blocks.append(block) }
            _ = builder.append(message)  // A block that is not full takes any message.
            last = message.sequence
            totals.add(BackupTotals(messages: 1, bytes: UInt64(message.length)))
            return true
        }
        return blocks
    }

    /// Ends the current block, if it has a message.
    mutating func flush() -> ArraySlice<UInt8>? {
        builder.count > 0 ? writer.block(.messages, builder.finish())[...] : nil
    }
}
