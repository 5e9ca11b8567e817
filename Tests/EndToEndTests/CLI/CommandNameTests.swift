import Foundation
import Testing

extension EndToEnd {
    @Suite("Command names")
    struct CommandNameTests {
        private func wiber(_ line: String) throws -> Command {
            try Command.wiber(line.split(separator: " ").map { String($0) })
        }

        @Test func `an unknown command suggests the nearest one, at every level`() throws {
            for (line, suggestion) in [
                ("topci ls", "`wiber topic`"), ("topic inof orders", "`wiber topic info`"),
                ("stream purg orders", "`wiber stream purge`"),
                ("cluster staus --help", "`wiber cluster status`"),
                ("help clustr", "`wiber cluster`"), ("--json versoin", "`wiber version`"),
                ("comp", "`wiber completion`"), ("up", "`wiber cluster up`"),
            ] {
                let command = try wiber(line)
                #expect(command.exit == .code(64), "\(line)")
                #expect(command.errors.contains("Did you mean \(suggestion)"), "\(command.errors)")
            }
            let far = try wiber("topic xylophone")
            let expected = """
                wiber: Unknown command 'topic xylophone'.
                Run `wiber topic --help` to list the commands.

                """
            #expect(far.exit == .code(64) && far.errors == expected, "\(far)")
        }

        @Test func `an alias runs the same command as the main name`() throws {
            for (alias, name) in [
                ("stream list", "topic ls"), ("topic create", "topic add"),
                ("stream new", "topic add"), ("topic update", "topic edit"),
                ("topic delete", "topic rm"), ("stream del", "topic rm"),
                ("topic remove", "topic rmm"), ("cluster info", "cluster status"),
            ] {
                let help = try wiber("help \(alias)").output
                #expect(help.contains("USAGE: wiber \(name) "), "\(alias): \(help)")
            }
        }

        @Test func `version and completion need no server`() throws {
            let version = try wiber("--version").output.trimmingCharacters(in: .newlines)
            #expect(try wiber("version").output == "wiber \(version)\n")
            #expect(try wiber("-o json version").output == "{\"version\":\"\(version)\"}\n")
            for (shell, mark) in [
                ("bash", "complete -o"), ("zsh", "#compdef wiber"), ("fish", "complete -c"),
            ] {
                let script = try wiber("completion \(shell)")
                #expect(script.isSuccess && script.output.contains(mark), "\(shell)")
                #expect(script.output.contains("replace-node"), "\(shell)")
            }
            let script = try wiber("completion bash").output
            #expect(try Command.run(["/bin/bash", "-n"], input: script).isSuccess)
            let unknown = try wiber("completion csh")
            #expect(!unknown.isSuccess && unknown.errors.hasPrefix("wiber: "), "\(unknown)")
        }
    }
}
