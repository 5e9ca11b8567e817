import Synchronization
import WiberBackup
import WiberBase
import WiberTopic

@testable import WiberAdminClient

/// A store in memory.
final class MemoryStore: ArchiveStore {
    let objects = Mutex<[String: [UInt8]]>([:])

    var access: StoreAccess { StoreAccess(self, key: .plain, at: "s3://test") }
    var paths: [String] { objects.withLock { $0.keys.sorted() } }

    func list(_ folder: String) -> [String] {
        let prefix = folder.isEmpty ? "" : folder + "/"
        let names = paths.filter { $0.hasPrefix(prefix) }.map { path in
            let rest = path.dropFirst(prefix.count)
            return String(rest[...(rest.firstIndex(of: "/") ?? rest.index(before: rest.endIndex))])
        }
        return Set(names).sorted()
    }

    func put(_ path: String, _ bytes: [UInt8]) { objects.withLock { $0[path] = bytes } }

    func read(_ path: String, _ range: Range<Int>) throws(ArchiveError) -> [UInt8] {
        guard let bytes = objects.withLock({ $0[path] }) else { throw .missing(object: path) }
        return Array(bytes[range.clamped(to: bytes.indices)])
    }

    func remove(_ paths: [String]) { objects.withLock { for path in paths { $0[path] = nil } } }

    func removeUnfinished(in folder: String, where isAbandoned: (String) -> Bool) {}
}

/// Writes the folder of a topic with the messages 1 to 100, as its leader would.
struct SampleArchive {
    static let old = String(repeating: "a", count: 32)
    static let new = String(repeating: "b", count: 32)

    let store: MemoryStore
    let folder: String
    var manifest: ArchiveManifest
    private var attempt: UInt64 = 0
    private var key = ArchiveKeyID.plain

    init(
        _ name: String = "orders",
        group: Int = 5,
        cluster: String = old,
        key: ArchiveKeyID = .plain,
        in store: MemoryStore = MemoryStore()
    ) {
        var configuration = TopicConfiguration(name: name, replicas: 3)
        configuration.localRetention.maxBytes = 1 << 30
        (self.store, self.key, folder) = (store, key, "\(cluster)/\(group)-\(name)")
        manifest = ArchiveManifest(configuration)
        manifest.nextSequence = Sequence(101)
    }

    /// Uploads objects that end at `bounds`, and a manifest, and deletes all older objects.
    ///
    /// A chunk has up to seven messages, regardless of the bounds, and a page has one chunk.
    mutating func upload(_ bounds: [UInt64], without deleted: Set<UInt64> = []) throws {
        let garbage = store.paths.filter { $0.hasPrefix(folder + "/") }
        let (chunks, contents) = try log(without: deleted)
        manifest.ranges = try zip(bounds, bounds.dropFirst()).map { start, end in
            let sequences = Sequence(start)..<Sequence(end)
            return try ArchiveUpload(
                ArchivedRange(name: newName(.messages), sequences: sequences, asOf: .zero),
                chunks: chunks.filter { $0.header.count > 0 },
                contents: contents,
                pageBytes: 1,
                isCompressed: false
            ).run(in: folder, on: store)
        }
        manifest.takenAt = Timestamp(attempt)
        store.put(folder + "/" + newName(.manifest).file, manifest.encoded)
        store.remove(garbage)
    }

    func path(ofObject position: Int) -> String {
        folder + "/" + manifest.ranges[position].name.file
    }

    func read() throws -> ArchivedTopic {
        guard let topic = try ArchivedTopic(in: folder, on: store) else {
            throw ArchiveError.missing(object: folder)
        }
        return topic
    }

    private mutating func newName(_ kind: ArchiveName.Kind) -> ArchiveName {
        attempt += 1
        return ArchiveName(kind, term: Term(1), attempt: attempt, key: key)
    }

    private func log(without deleted: Set<UInt64>) throws -> ([Chunk], TopicContents) {
        var configuration = manifest.configuration
        configuration.phase = .restoring(receiver: nil)
        var state = TopicState(configuration: configuration)
        var rest = (1...100).filter { !deleted.contains($0) }.map(Self.message)[...]
        var chunks: [Chunk] = []
        while !rest.isEmpty {
            let entry = EntryID(index: LogIndex(UInt64(chunks.count + 1)), term: Term(1))
            let next = try ImportChunks.importChunk(
                rest.prefix(7),
                for: state,
                group: GroupID(5),
                entry: entry
            ) { _ in
                Digest128(high: 0, low: 1)
            }
            state.recovered(next.chunk)
            chunks.append(next.chunk)
            rest = rest.dropFirst(next.count)
        }
        return (chunks, state.contents)
    }

    /// A message of which 26 fill a block.
    static func message(_ sequence: UInt64) -> ImportedMessage {
        var body: [UInt8] = []
        [UInt8](repeating: UInt8(sequence), count: 20_000).withUnsafeBytes {
            MessageBody(payload: $0).encode(into: &body)
        }
        return ImportedMessage(
            sequence: Sequence(sequence),
            time: Timestamp(1_000 + sequence),
            lamport: sequence,
            body: body[...]
        )
    }
}
