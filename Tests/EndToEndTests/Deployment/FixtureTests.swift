import Crypto
import Foundation
import Testing

extension EndToEnd {
    @Suite("The data, backups and archives of all releases")
    struct FixtureTests {
        /// The SHA-256 of each release's files, in the order of their names.
        ///
        /// Never change a line: users have data like this (Tests/Fixtures/README.md).
        static let checksums = [
            "0.1.0": "d7cf908d19ecfc8692cfe8faab9648f62d781a6e4638cd2b40c73cd336b04af0",
            "0.2.0": "0fc3f922325de8470f64e8e72831d61ba24937944a5e3864af6e9354bc4bc236",
        ]
        private static let folder = Settings.projectRoot.appending(path: "Tests/Fixtures")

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
            #expect(found == Self.checksums)
        }

        @Test(arguments: checksums.keys.sorted(), ["data", "backup"])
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
