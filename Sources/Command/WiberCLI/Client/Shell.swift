import ArgumentParser
import Foundation
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber shell`.
struct Shell: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "shell",
        abstract: "Open an interactive shell for the text protocol.",
        discussion: """
            Tab completes commands and topics. The arrow keys browse the history, which is kept in \
            ~/.wiber_history. Type exit or press Ctrl-D to leave. The shell also reads commands from \
            a pipe, and then exits with status 1 if any of them failed.

            Examples:
              wiber shell
              echo "STATS notifications" | wiber shell
            """
    )
    @OptionGroup var client: ClientOptions

    func run() throws {
        try client.guarded {
            let line = try LineClient(servers: client.server)
            Terminal.printError(
                "Connected to \(line.info.serverName ?? "") at \(line.connection.address)."
                    + " Type HELP for the commands, or exit to leave."
            )
            var editor = LineEditor(
                prompt: "wiber> ",
                completion: Completion(topics: Self.topicNames(line)),
                waitsOn: line.connection
            )
            var isRefused = false
            while let input = try editor.read(whileIdle: { try showPendingLines(line) }) {
                let request = input.trimmingCharacters(in: .whitespaces)
                guard !request.isEmpty else { continue }
                try line.send(request.lowercased() == "exit" ? "QUIT" : request)
                let reply = try self.reply(line)
                show(request, reply)
                isRefused = isRefused || reply.hasPrefix("ERR ")
                if reply == "OK bye" { break }
            }
            if isRefused, isatty(STDIN_FILENO) == 0 { throw ExitCode(1) }
        }
    }

    /// Reads the reply to a request, and prints any subscription lines that precede it.
    private func reply(_ line: LineClient) throws -> String {
        while true {
            let text = try line.connection.line()
            if let message = MessageLine(text) {
                show(message)
            } else if ["INFO ", "LATE ", "CURSOR "].contains(where: { text.hasPrefix($0) }) {
                Terminal.say(text)
            } else {
                return text
            }
        }
    }

    /// Prints the subscription lines that have arrived.
    private func showPendingLines(_ line: LineClient) throws {
        while line.connection.hasLine || line.connection.canRead(within: 0) {
            let text = try line.connection.line()
            if let message = MessageLine(text) { show(message) } else { Terminal.say(text) }
        }
    }

    private func show(_ message: MessageLine) {
        switch client.output {
        case .json: Terminal.printJSON(message.report)
        case .text:
            let text = Terminal.safe(message.text)
            Terminal.say("\(message.topic) \(message.sequence)  \(message.time)  \(text)")
        }
    }

    private static func topicNames(_ line: LineClient) -> [String] {
        (try? [TopicReport](json: line.request("TOPICS")).map(\.name)) ?? []
    }

    private struct Help: Document {
        struct Entry: Document { let command, what: String }
        let commands: [Entry]
    }

    /// Prints a reply, formatted for reading unless JSON was requested.
    private func show(_ request: String, _ reply: String) {
        guard client.output == .text, reply.hasPrefix("OK ") else { return Terminal.say(reply) }
        let json = String(reply.dropFirst(3))
        switch request.split(separator: " ").first?.uppercased() {
        case "HISTORY":
            guard let page = try? HistoryPage(json: json) else { return Terminal.say(reply) }
            for message in page.messages { MessagePrinter.text.print(message, of: page.topic) }
            if page.messages.isEmpty { Terminal.say("No messages.") }
        case "TOPICS", "STATS":
            let list = json.hasPrefix("[") ? json : "[\(json)]"
            guard let topics = try? [TopicReport](json: list) else { return Terminal.say(reply) }
            TopicTable.print(topics)
        case "HELP":
            guard let help = try? Help(json: json) else { return Terminal.say(reply) }
            Terminal.table(help.commands.map { [$0.command, $0.what] })
        case _: Terminal.say(reply)
        }
    }
}
