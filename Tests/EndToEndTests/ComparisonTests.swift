import Foundation
import Testing

extension EndToEnd {
    /// Shows that `./dev bench` works, with a tiny load on copies of its pages.
    @Suite("The comparison with nats-server")
    struct ComparisonTests {
        @Test func `every row is measured and reaches the documentation`() throws {
            let files = FileManager.default
            let folder = files.temporaryDirectory.appending(path: "wiber-comparison-\(UUID())")
            try files.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? files.removeItem(at: folder) }
            let page = folder.appending(path: "scaling.md")
            try Data(contentsOf: Settings.projectRoot.appending(path: "docs/scaling.md"))
                .write(to: page)
            let command = try compare(["--docs", folder.path], in: folder)
            try #require(command.isSuccess, "\(command.errors)")
            let text = try String(contentsOf: page, encoding: .utf8)
            #expect(text.contains("0.002 times the usual load"))
        }

        @Test func `the unit tests of the pages and the instruction check pass`() throws {
            let command = try Command.run(Python.script("comparison.tests"), within: .seconds(180))
            #expect(command.isSuccess, "\(command.errors)")
        }

        @Test func `the rows that need three nodes or differ on them are measured`() throws {
            let files = FileManager.default
            let folder = files.temporaryDirectory.appending(path: "wiber-comparison-\(UUID())")
            defer { try? files.removeItem(at: folder) }
            let rows = "follower|retention|fast"
            let command = try compare(["--nodes", "3", "--rows", rows], in: folder)
            #expect(command.isSuccess, "\(command.errors)")
        }

        @Test func `the MQTT benchmark measures the rate and the memory`() throws {
            let files = FileManager.default
            let folder = files.temporaryDirectory.appending(path: "wiber-comparison-\(UUID())")
            defer { try? files.removeItem(at: folder) }
            let options =
                "--servers wiber --nodes 1 --seconds 0.05 --rounds 1 --sessions 20 --devices 20"
            let command = try Command.run(
                Python.script("comparison.mqtt")
                    + options.split(separator: " ").map(String.init) + [
                        "--directory", folder.path,
                    ],
                environment: ["WIBER_BINARY": try Settings.binary()],
                within: .seconds(180)
            )
            #expect(
                command.isSuccess && command.output.contains("KiB"),
                "\(command.output)\(command.errors)"
            )
        }

        private static let others = [
            ("overview --nodes 1 --products wiber nats-sync floor --loads topics jobs", "% |"),
            ("overview --nodes 1 --products wiber redis --loads jobs put get", "Redis, syncing"),
            ("fairness --nodes 1 --rounds 1", "all flood"),
            ("jobs --rounds 1", "until a new job runs"),
            ("workflows --rounds 1", "A chain of 10 steps"),
            ("threads --rounds 1", "Longest turn"),
            ("applications --rounds 1", "Event streams"),
            ("sqs --rounds 1 --nodes 1", "Batches of 10"),
            ("costs --part idle", "Empty"),
            ("growth --part small", "First conditional publish"),
            ("recovery --column full --part topics --part sessions", "gets its own message"),
        ]

        @Test(arguments: Settings.isSoak ? others : Array(others.prefix(2)))
        func `the other benchmarks print their tables`(line: String, expected: String) throws {
            let files = FileManager.default
            let folder = files.temporaryDirectory.appending(path: "wiber-comparison-\(UUID())")
            defer { try? files.removeItem(at: folder) }
            let words = line.split(separator: " ").map(String.init)
            let command = try Command.run(
                Python.script("comparison.\(words[0])") + words.dropFirst()
                    + ["--scale", "0.01", "--directory", folder.path],
                environment: ["WIBER_BINARY": try Settings.binary()],
                within: .seconds(180)
            )
            #expect(
                command.isSuccess && command.output.contains(expected),
                "\(command.output)\(command.errors)"
            )
        }

        @Test(arguments: [
            (["--rows", "("], "not a regular expression"),
            (["--rows", "follower"], "none of these rows runs with --nodes 1"),
            (["--directory", "/dev/null"], "Cannot use /dev/null"),
            (["--rows", "stored-5000"], "/bin/false exited with status 1"),
        ])
        func `a mistake is explained`(options: [String], message: String) throws {
            let files = FileManager.default
            let folder = files.temporaryDirectory.appending(path: "wiber-comparison-\(UUID())")
            defer { try? files.removeItem(at: folder) }
            let command = try compare(options, in: folder, binary: "/bin/false")
            #expect(!command.isSuccess && command.errors.contains(message), "\(command.errors)")
        }

        private func compare(
            _ options: [String],
            in folder: URL,
            binary: String? = nil
        ) throws -> Command {
            try Command.run(
                Python.script("comparison.sizing") + [
                    "--nodes", "1", "--rounds", "1", "--scale", "0.002", "--directory", folder.path,
                ] + options,
                environment: ["WIBER_BINARY": try binary ?? Settings.binary()],
                within: .seconds(180)
            )
        }
    }
}
