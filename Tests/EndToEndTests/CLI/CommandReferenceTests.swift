import Foundation
import TestPages
import Testing

extension EndToEnd {
    @Suite("Command reference")
    struct CommandReferenceTests {
        /// The `--help` of one command.
        private struct Page {
            let path: [String]
            let help: String
            let subcommands: [String]
            /// Its options, without the common ones.
            let options: [Option]

            var title: String { (["wiber"] + path).joined(separator: " ") }
        }

        /// An option, and its lines in the help.
        private struct Option {
            let name: String
            let text: String
        }

        private static let introduction = """
            # Commands

            These pages have the output of `--help` for every command. Do not edit them. To update \
            them, change the help text and run
            `WIBER_REWRITE=1 ./dev test CommandReferenceTests`.

            A command connects to a node's client port. If its section says so, it also needs the \
            node's HTTP port, whose number it learns there.
            """

        /// The options that only the first page describes, with their continuation lines.
        private static var commonOption: Regex<Substring> {
            /\n  (?:-h, --help|--version|--json|-s, --server <urls>|-o, --output <format>)  .*(?:\n {26}.*)*/
        }

        /// Any option with its continuation lines, of which it captures the first long name.
        private static var anyOption: Regex<(Substring, Substring)> {
            /\n  (?:-\w, )*(--[a-z0-9-]+).*(?:\n {26}.*)*/
        }

        /// The option that skips a confirmation, which only the first page describes.
        private static var yesOption: Regex<Substring> {
            /\n  -y, -f, --yes, --force  Do not ask for confirmation.*/
        }

        /// The usual case, which a section does not state.
        private static let clientPortOnly = "Does not need the HTTP port."

        /// The commands by their use of the HTTP port; the longest match of a command's path counts.
        private static let portUses = [
            "Needs the HTTP port.": [
                "topic", "apply", "export", "remote", "cluster", "doctor", "silence", "time",
                "config reload", "upgrade", "mqtt", "leaf", "account", "user", "console", "restore",
                "standby",
            ],
            "Needs the HTTP port, except to verify a backup.": ["backup"],
            "Needs the HTTP port only with `--account`.": ["topic ls", "topic info"],
            "May need the HTTP port to create a missing topic.": ["pub"],
            clientPortOnly: [
                "sub", "req", "reply", "history", "delayed", "shell", "topic view", "topic promote",
                "consumer", "queue", "job", "schedule", "kv", "object", "ping", "migrate", "bench",
                "work", "workflow", "topic export", "topic import",
            ],
            "Needs only a node's data directory.": ["admin"],
            "Needs no running node.": [
                "serve", "cluster up", "config check", "tls", "passwd", "nkey", "archive", "data",
                "guide", "demo", "sim", "completion", "version",
            ],
        ]

        @Test func `the reference is the current help, and every command has an example`() throws {
            let pages = try Self.pages(from: [])
            #expect(pages.contains { $0.path == ["topic", "rmm"] })
            for page in pages where page.subcommands.isEmpty {
                #expect(page.help.contains("Example"), "\(page.title) has no example")
            }
            let files = try Self.files(pages)
            for (name, text) in files { try GeneratedFile(reference: name).check(text) }
            let groups = Settings.projectRoot.appending(path: "docs/reference/commands")
            let found = try FileManager.default.contentsOfDirectory(atPath: groups.path)
            let strays = found.filter { files["commands/\($0)"] == nil }
            #expect(strays.isEmpty, "Delete the pages of the commands that do not exist.")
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
            let options = help.replacing(commonOption, with: "").replacing(yesOption, with: "")
                .matches(of: anyOption).map { Option(name: String($0.1), text: String($0.0)) }
            return [Page(path: path, help: help, subcommands: names, options: options)] + below
        }

        /// The first page and a page for each group of the root's help, by their paths.
        private static func files(_ pages: [Page]) throws -> [String: String] {
            var files: [String: String] = [:]
            var table = "| Group | Commands |\n|---|---|"
            for group in pages[0].help.matches(of: /([A-Z]+) SUBCOMMANDS:((?:\n.+)+)/) {
                let file = "commands/\(group.1.lowercased()).md"
                let title = "\(group.1.capitalized) commands"
                let names = group.2.matches(of: /\n  ([a-z][a-z-]*)/).map { String($0.1) }
                let links = names.map { "[\($0)](\(file)#wiber-\($0))" }.joined(separator: ", ")
                table += "\n| [\(title)](\(file)) | \(links) |"
                let members = pages.filter { names.contains($0.path.first ?? "") }
                let sections = try members.indices.map {
                    try section(members[$0], after: Array(members[..<$0]))
                }
                let head = """
                    # \(title)

                    This page is generated from `--help`, without the \
                    [common options](../commands.md#common-options).
                    Most usage lines leave out the optional flags.
                    """
                files[file] = ([head] + sections).joined(separator: "\n\n") + "\n"
            }
            let sample = try #require(pages.first { $0.path == ["ping"] })
            let options = sample.help.matches(of: commonOption).map { String($0.output) }.joined()
            let yes = try #require(pages.compactMap { $0.help.firstMatch(of: yesOption) }.first)
            files["commands.md"] = """
                \(introduction)

                \(table)

                ## Common options

                Most commands that connect to a node have these options, and those for \
                [credentials and TLS](#wiber).

                ```text\(options)
                ```

                A command that asks for confirmation also has this option:

                ```text\(String(yes.output))
                ```

                ## wiber

                ```text
                \(pages[0].help)
                ```

                """
            return files
        }

        /// The section of a command, which follows those of `earlier` in the same file.
        private static func section(_ page: Page, after earlier: [Page]) throws -> String {
            var parts = ["\(page.path.count > 1 ? "###" : "##") \(page.title)"]
            if let parent = earlier.first(where: { $0.path == Array(page.path.dropLast()) }) {
                let entries = parent.help.matches(of: /\n  ([a-z-]+), ([a-z-]+(?:, [a-z-]+)*)/)
                for entry in entries where String(entry.1) == page.path.last {
                    parts.append("Aliases: `\(entry.2.replacing(", ", with: "`, `"))`.")
                }
            }
            if page.subcommands.isEmpty {
                let uses = page.path.indices.compactMap { end -> String? in
                    let name = page.path[...end].joined(separator: " ")
                    return portUses.first { $0.value.contains(name) }?.key
                }
                let use = try #require(uses.last, "Add \(page.title) to portUses.")
                if use != clientPortOnly { parts.append(use) }
            }
            var help = shortened(page)
            var reference: [String] = []
            if let (source, shared) = sharedOptions(of: page, with: earlier) {
                for option in shared { help = help.replacing(option.text, with: "") }
                let link = "[\(source.title)](#\(source.title.replacing(" ", with: "-")))"
                let names = shared.map { "`\($0.name)`" }.joined(separator: ", ")
                reference = ["It also has these options of \(link): \(names)."]
            }
            if page.help.contains(yesOption) { reference.append("It takes `--yes`.") }
            help = help.replacing(/\n\n(?:[A-Z]+ )?(?:OPTIONS|ARGUMENTS):(?!\n  [<-])/, with: "")
            return (parts + ["```text\n\(help)\n```"] + reference).joined(separator: "\n\n")
        }

        /// A help text without the parts that only repeat other parts of the reference.
        private static func shortened(_ page: Page) -> String {
            var text = page.help.replacing("OVERVIEW: ", with: "")
            text = text.replacing(commonOption, with: "").replacing(yesOption, with: "")
            // Each subcommand has examples of its own.
            if !page.subcommands.isEmpty {
                text = text.replacing(/\n\nExamples:(?:\n  .*)+/, with: "")
            }
            text = text.replacing(/(?s)\n\nSUBCOMMANDS:.*/, with: "")
            text = text.replacing(/\n\nUSAGE: .* <subcommand>/, with: "")
            text = text.replacing(/\n  <([a-z]+)> +The \1(?:'s name)?\.(?!.)(?!\n {26})/, with: "")
            text = text.replacing(" [<options>]", with: "")
            // Without `--server`, only the usage line shows whether a command has `--json`.
            guard let usage = text.firstMatch(of: /USAGE: .*\[--server .*/) else { return text }
            let short = String(usage.output).replacing(/\s\[--(?:\[.*?\]|[^\]])*\]/, with: "")
            let line = short == "USAGE: \(page.title)" ? "" : "\n\n\(short)"
            return text.replacing("\n\n\(usage.output)", with: line)
        }

        /// The earlier command that has most of a command's options, if it has at least four.
        private static func sharedOptions(
            of page: Page,
            with earlier: [Page]
        ) -> (Page, [Option])? {
            var best: (Page, [Option])?
            for other in earlier {
                let texts = other.options.map(\.text)
                let shared = page.options.filter { texts.contains($0.text) }
                if shared.count > (best?.1.count ?? 3) { best = (other, shared) }
            }
            return best
        }
    }
}
