import Foundation
import Testing

extension EndToEnd {
    @Suite("Command reference")
    struct CommandReferenceTests {
        /// The `--help` of one command.
        private struct Page {
            let path: [String]
            let help: String
            let subcommands: [String]

            var title: String { (["wiber"] + path).joined(separator: " ") }
        }

        private static let introduction = """
            # Commands

            This page is the output of `--help` for every command. Do not edit it. To update it, \
            change the help text and run
            `WIBER_REWRITE=1 ./dev test CommandReferenceTests`.
            """

        @Test func `the reference is the current help, and every command has an example`() throws {
            let pages = try Self.pages(from: [])
            #expect(pages.contains { $0.path == ["topic", "rmm"] })
            for page in pages where page.subcommands.isEmpty {
                #expect(page.help.contains("Example"), "\(page.title) has no example")
            }
            let file = Settings.projectRoot.appending(path: "docs/reference/commands.md")
            let expected = Self.markdown(pages)
            if ProcessInfo.processInfo.environment["WIBER_REWRITE"] != nil {
                try Data(expected.utf8).write(to: file)
            }
            let isCurrent = try String(contentsOf: file, encoding: .utf8) == expected
            #expect(isCurrent, "docs/reference/commands.md is stale. Rerun with WIBER_REWRITE=1.")
        }

        /// The help of a command and of all commands below it, in the order of the help.
        private static func pages(from path: [String]) throws -> [Page] {
            // ArgumentParser prefers these variables to the size of the terminal.
            let command = try Command.run(
                [try Settings.binary()] + path + ["--help"],
                environment: ["COLUMNS": "100", "LINES": "50"]
            )
            try #require(command.isSuccess, "\(path): \(command.errors)")
            let lines = command.output.split(separator: "\n", omittingEmptySubsequences: false)
                .map { $0.replacing(/\s+$/, with: "") }
            let names = lines.drop { !$0.hasSuffix("SUBCOMMANDS:") }
                .compactMap { $0.prefixMatch(of: /\s\s([a-z][a-z-]*)/).map { String($0.1) } }
            let help = lines.joined(separator: "\n").trimmingCharacters(in: .newlines)
            let below = try names.flatMap { try pages(from: path + [$0]) }
            return [Page(path: path, help: help, subcommands: names)] + below
        }

        private static func markdown(_ pages: [Page]) -> String {
            let index = pages.filter { !$0.path.isEmpty }.map { page in
                let indent = String(repeating: "  ", count: page.path.count - 1)
                return "\(indent)- [\(page.title)](#\(page.title.replacing(" ", with: "-")))"
            }
            let sections = pages.map { page in
                "\(page.path.count > 1 ? "###" : "##") \(page.title)\n\n```text\n\(page.help)\n```"
            }
            let parts = [introduction, index.joined(separator: "\n")] + sections
            return parts.joined(separator: "\n\n") + "\n"
        }
    }
}
