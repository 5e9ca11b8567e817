import Foundation
import Testing
import WiberBackup
import WiberBase

@testable import WiberAdminClient
@testable import WiberNodeClient

@Suite("Backup directories")
struct BackupFolderTests {
    private func folder(_ body: (String) async throws -> Void) async throws {
        let path = FileManager.default.temporaryDirectory
            .appending(path: "wiber-backup-\(UUID().uuidString)").path
        defer { _ = try? FileManager.default.removeItem(atPath: path) }
        try await body(path)
    }

    /// A topic without messages.
    private func blocks(_ name: String) -> [[UInt8]] {
        var writer = BlockWriter()
        let topic = TopicBlock(
            backup: UniqueID(high: 1, low: 2),
            takenAt: .zero,
            firstSequence: Sequence(7),
            nextSequence: Sequence(7),
            totals: BackupTotals(),
            configuration: TopicConfiguration(name: name, replicas: 1)
        )
        let end = EndBlock(last: .zero, nextSequence: Sequence(7), totals: BackupTotals())
        return [writer.block(.topic, topic.payload), writer.block(.end, end.payload)]
    }

    /// Writes a backup.
    ///
    /// An incomplete one lacks its last topic's file and its table of contents.
    private func write(_ names: [String], to path: String, isComplete: Bool) throws {
        let target = try BackupTarget(folder: path)
        var check = BackupCheck()
        for name in names {
            try target.begin(name)
            for block in blocks(name) {
                _ = try check.take(try Block.decode(block[...]))
                try target.write(block[...])
            }
            if isComplete || name != names.last { try target.end() }
        }
        if isComplete { try target.finish(ContentsBlock(topics: check.topics)) }
    }

    private func read(_ path: String) async throws -> [String] {
        var names: [String] = []
        try await BackupSource(path).forEachBlock { item, _ in
            if case .topic(let topic) = item { names.append(topic.configuration.name.text) }
        }
        return names
    }

    @Test func `topics are read back in order, regardless of their names`() async throws {
        try await folder { path in
            let names = ["b", "B", "a_1-", String(repeating: "X", count: 255)]
            try write(names, to: path, isComplete: true)
            #expect(try await read(path) == names)
            let files = try FileManager.default.contentsOfDirectory(atPath: path)
            #expect(files.count == 5)
            #expect(files.allSatisfy { !$0.hasSuffix(".partial") })
        }
    }

    @Test func `an interrupted backup can be neither read nor overwritten`() async throws {
        try await folder { path in
            try write(["a", "b"], to: path, isComplete: false)
            let files = try FileManager.default.contentsOfDirectory(atPath: path).sorted()
            #expect(files == ["topic-a.wbk", "topic-b.wbk.partial"])
            await #expect(throws: ClientError.self) { try await read(path) }
            #expect(throws: ClientError.self) { try BackupTarget(folder: path) }
        }
    }

    @Test func `missing, truncated and swapped files are detected`() async throws {
        for damage in 0..<4 {
            try await folder { path in
                try write(["a", "b"], to: path, isComplete: true)
                let (one, other) = (path + "/topic-a.wbk", path + "/topic-b.wbk")
                let files = FileManager.default
                switch damage {
                case 0: try files.removeItem(atPath: one)
                case 1:
                    try files.removeItem(atPath: one)
                    try files.copyItem(atPath: other, toPath: one)
                case 2:
                    let bytes = try Data(contentsOf: URL(filePath: one))
                    try bytes.dropLast().write(to: URL(filePath: one))
                case _:
                    let contents = URL(filePath: path + "/contents.wbk")
                    try (Data(contentsOf: contents) + [0]).write(to: contents)
                }
                await #expect(throws: ClientError.self, "harm \(damage)") { try await read(path) }
            }
        }
    }
}
