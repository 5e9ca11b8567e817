import Testing
import WiberBase
import WiberTopic

@testable import WiberBackup

/// A store in memory, which can return wrong bytes.
///
/// SAFETY: each test uses its own store, in one thread.
private final class MemoryStore: ArchiveStore, @unchecked Sendable {
    var objects: [String: [UInt8]] = [:]
    /// The number of the next reads that lose their last byte.
    var wrongReads = 0

    func list(_ folder: String) -> [String] {
        objects.keys.map { String($0.dropFirst(folder.count + 1)) }
    }
    func put(_ path: String, _ bytes: [UInt8]) { objects[path] = bytes }
    func remove(_ paths: [String]) { for path in paths { objects[path] = nil } }
    func removeUnfinished(in folder: String, where isAbandoned: (String) -> Bool) {}

    func read(_ path: String, _ range: Range<Int>) throws(ArchiveError) -> [UInt8] {
        guard let bytes = objects[path] else { throw .missing(object: path) }
        wrongReads -= 1
        return bytes[range.clamped(to: bytes.indices)].dropLast(wrongReads >= 0 ? 1 : 0)
    }
}

@Suite("Objects of the archive")
struct ArchiveFormatTests {
    private let store = MemoryStore()
    private let name = ArchiveName(.messages, term: Term(2), attempt: 3, key: .plain)
    private var topic = TopicState(configuration: TopicConfiguration(name: "t", replicas: 1))
    private var chunks: [Chunk] = []

    /// Creates a topic with four chunks of three messages, of which 2 and the second chunk's are deleted.
    init() {
        for index in 1...4 as ClosedRange<UInt64> {
            for _ in 0..<3 {
                Array("payload of chunk \(index)".utf8).withUnsafeBytes {
                    _ = topic.admit(
                        MessageBody(payload: $0),
                        digest: nil,
                        wall: Timestamp(index * 100)
                    )
                }
            }
            for sequence in index == 4 ? [2, 4, 5, 6] as [UInt64] : [] {
                topic.remove(Sequence(sequence), length: 19)
            }
            let entry = EntryID(index: LogIndex(index), term: Term(1))
            let chunk = topic.finish(group: GroupID(7), entry: entry, expiry: .zero)
            topic.appended(chunk)
            topic.applied(chunk)
            chunks.append(chunk)
        }
    }

    private func upload(
        _ sequences: Range<UInt64> = 1..<13,
        from chunks: [Chunk]? = nil,
        isCompressed: Bool = false
    ) throws -> ArchivedRange {
        let sequences = Sequence(sequences.lowerBound)..<Sequence(sequences.upperBound)
        let upload = ArchiveUpload(
            ArchivedRange(name: name, sequences: sequences, asOf: LogIndex(4)),
            chunks: chunks ?? self.chunks,
            contents: topic.contents,
            pageBytes: 300,
            isCompressed: isCompressed
        )
        return try upload.run(in: "f", on: store)
    }

    /// Reads all pages, and returns the sequences of their messages.
    private func sequences(in range: ArchivedRange) throws -> [UInt64] {
        var found: [UInt64] = []
        for page in try store.index(of: range, in: "f").pages {
            for chunk in try store.chunks(of: page, in: range.name, "f") {
                chunk.forEachMessage { message in
                    found.append(message.sequence.rawValue)
                    return true
                }
            }
        }
        return found
    }

    @Test(arguments: [false, true])
    func `an object has the messages that exist, in pages`(isCompressed: Bool) throws {
        let range = try upload(isCompressed: isCompressed)
        #expect(try sequences(in: range) == [1, 3, 7, 8, 9, 10, 11, 12])
        #expect(range.messages == 8 && range.bodyBytes == topic.liveBytes)
        #expect(range.lastTime == chunks[3].lastTime)
        #expect(try store.index(of: range, in: "f").pages.map(\.isSummary) == [false, false, true])
    }

    @Test func `a range without messages has no object`() throws {
        #expect(try upload(4..<7).messages == 0 && store.objects.isEmpty)
    }

    @Test func `an upload fails if it lacks a message, or cannot be read back`() {
        #expect(throws: ArchiveError.self) { try upload(from: Array(chunks.dropLast())) }
        #expect(store.objects.isEmpty)
        store.wrongReads = 1
        #expect(throws: ArchiveError.unverified(object: "f/" + name.file)) { try upload() }
    }

    @Test func `a reader detects every changed or missing byte, and retries`() throws {
        let range = try upload()
        store.wrongReads = 2
        #expect(try sequences(in: range).count == 8)
        try expectDetected(in: "f/" + name.file) { _ = try sequences(in: range) }
    }

    @Test func `the newest manifest reads back, and no damaged one does`() throws {
        #expect(try store.newestManifest(in: "f") == nil)
        var manifest = ArchiveManifest(SampleBackup.configuration)
        (manifest.takenAt, manifest.nextSequence) = (Timestamp(9), Sequence(13))
        (manifest.ranges, manifest.consumerCount, manifest.consumers) = (
            [try upload()], 1, [[1, 2]]
        )
        let newest = ArchiveName(.manifest, term: Term(2), attempt: 1, key: .plain)
        store.put("f/" + newest.file, manifest.encoded)
        store.put("f/" + ArchiveName(.manifest, term: Term(1), attempt: 7, key: .plain).file, [])
        let found = try store.newestManifest(in: "f")
        #expect(found?.name == newest && found?.manifest == manifest)
        try expectDetected(in: "f/" + newest.file) { _ = try store.newestManifest(in: "f") }

        manifest.ranges += manifest.ranges
        store.put("f/" + newest.file, manifest.encoded)
        #expect(throws: ArchiveError.self) { try store.newestManifest(in: "f") }
    }

    @Test func `the formats of a later release are refused, and not called corrupt`() throws {
        var topic = TopicConfiguration(name: "t", replicas: 1)
        topic.stream.isSealed = true
        let intact = ArchiveManifest(topic).encoded
        // The digit of the magic, the version of the settings, and the tag of the last setting.
        for offset in [3, 36, intact.count - 17] {
            var bytes = intact
            bytes[offset] = 57
            bytes.setInteger(CRC32C.checksum(bytes, in: 8..<bytes.count), at: 4)
            store.put(
                "f/" + ArchiveName(.manifest, term: Term(1), attempt: 1, key: .plain).file,
                bytes
            )
            let error = #expect(throws: ArchiveError.self) { try store.newestManifest(in: "f") }
            #expect(error?.description.contains("A newer release has written it") == true)
        }

        var payload = TopicBlock(
            backup: SampleBackup.id,
            takenAt: .zero,
            firstSequence: Sequence(1),
            nextSequence: Sequence(1),
            totals: BackupTotals(),
            configuration: topic
        ).payload
        payload[payload.count - 5] = 57
        var writer = BlockWriter()
        let block = try Block.decode(writer.block(.topic, payload)[...])
        let error = #expect(throws: BackupError.self) { try TopicBlock(block) }
        #expect(error?.description.contains("this release does not know") == true)
    }

    private func expectDetected(in path: String, _ read: () throws -> Void) throws {
        let intact = try #require(store.objects[path])
        for position in intact.indices {
            var flipped = intact
            flipped[position] ^= 1 << UInt8(position % 8)
            for bytes in [flipped, Array(intact[..<position])] {
                store.objects[path] = bytes
                #expect(throws: ArchiveError.self, "byte \(position)", performing: read)
            }
        }
    }
}
