import Crypto
import Foundation
import Testing

extension EndToEnd {
    @Suite("The data, backups and archives of earlier builds")
    struct FixtureTests {
        private static let folder = Settings.projectRoot.appending(path: "Tests/Fixtures")

        /// The SHA-256 of each folder's files, in the order of their names.
        static func checksums() throws -> [String: String] {
            let file = folder.appending(path: "checksums.json")
            return try JSONDecoder().decode([String: String].self, from: Data(contentsOf: file))
        }

        /// The unreleased commit whose backups and archives must restore.
        private static let bridge = "c7260db3"

        /// The recorded releases, or none if the list is unreadable, which fails the first test.
        private static let releases: [String] =
            ((try? checksums()) ?? [:]).keys.filter { $0 != bridge }.sorted()

        /// Each fixture, with a part of it that this binary must read.
        static let readable: [(String, String)] =
            ["cluster", "held-1", "held-2"].map { ("\(bridge)/\($0)", "backup") }
            + releases.flatMap(fixtures).flatMap { [($0, "data"), ($0, "backup")] }

        /// The fixtures in a folder; the two of 0.4.0 are in separate folders.
        private static func fixtures(of release: String) -> [String] {
            ["\(release)/cluster", "\(release)/more"].filter {
                FileManager.default.fileExists(atPath: folder.appending(path: $0 + ".tar.xz").path)
            }
        }

        private func check(_ fixture: String, _ part: String) throws {
            let folder = Leftovers.newFolder()
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let file = Self.folder.appending(path: fixture + ".tar.xz")
            let script = fixture.hasSuffix("/more") ? "more.check" : "check"
            let command = try Command.run(
                Python.script("wibertests.upgrades." + script) + [file.path, part],
                folder: folder,
                environment: ["WIBER_BINARY": try Settings.binary()],
                within: .seconds(600)
            )
            #expect(command.isSuccess, "\(command.errors)")
        }

        @Test func `the recorded fixtures never change`() throws {
            var found: [String: String] = [:]
            let names = try FileManager.default.contentsOfDirectory(atPath: Self.folder.path)
            for release in names where release != "next" && !release.contains(/\.(md|json)$/) {
                let folder = Self.folder.appending(path: release)
                var hash = SHA256()
                for name in try FileManager.default.contentsOfDirectory(atPath: folder.path)
                    .sorted()
                {
                    hash.update(data: try Data(contentsOf: folder.appending(path: name)))
                }
                found[release] = hash.finalize().map { String(format: "%02x", $0) }.joined()
            }
            let recorded = try Self.checksums()
            #expect(found == recorded)
        }

        @Test(arguments: readable)
        func `every feature keeps its state, and still works`(fixture: String, part: String) throws
        {
            try check(fixture, part)
        }

        @Test func `the data directory of an earlier build is refused, and stays unchanged`() throws
        {
            try check("\(Self.bridge)/cluster", "refusal")
        }
    }
}
