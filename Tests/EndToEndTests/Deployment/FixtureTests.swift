import Crypto
import Foundation
import Testing

extension EndToEnd {
    @Suite("The data, backups and archives of all releases")
    struct FixtureTests {
        private static let folder = Settings.projectRoot.appending(path: "Tests/Fixtures")

        /// The SHA-256 of each release's files, in the order of their names.
        static func checksums() throws -> [String: String] {
            let file = folder.appending(path: "checksums.json")
            return try JSONDecoder().decode([String: String].self, from: Data(contentsOf: file))
        }

        /// The recorded releases, or none if the list is unreadable, which fails the first test.
        static let releases: [String] = ((try? checksums()) ?? [:]).keys.sorted()

        @Test func `the fixtures of a release never change`() throws {
            var found: [String: String] = [:]
            let names = try FileManager.default.contentsOfDirectory(atPath: Self.folder.path)
            for release in names where release.first?.isNumber == true {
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

        @Test(arguments: releases, ["data", "backup"])
        func `every feature keeps its state, and still works`(release: String, part: String) throws
        {
            let folder = Leftovers.newFolder()
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let command = try Command.run(
                Python.script("wibertests.upgrades.check") + [release, part],
                folder: folder,
                environment: ["WIBER_BINARY": try Settings.binary()],
                within: .seconds(600)
            )
            #expect(command.isSuccess, "\(command.errors)")
        }
    }
}
