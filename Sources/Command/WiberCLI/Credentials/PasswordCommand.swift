import ArgumentParser
import Foundation
import Glibc
import WiberAuth
import WiberBase
import WiberCredentials
import WiberTerminal

/// The command `wiber passwd`.
struct PasswordCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "passwd",
        abstract: "Hash a password for the configuration file.",
        discussion: """
            On a terminal, the command asks for the password twice and does not show it. \
            Otherwise, it reads the first line of standard input. Put the printed bcrypt hash into \
            a user's `password` under `authorization`.

            Examples:
              wiber passwd
              wiber passwd --cost 12 < password.txt
            """
    )

    @Option(help: "The bcrypt cost, from 4 to 31. Each step doubles the time of a login.")
    var cost = PasswordHash.defaultCost
    /// Accepted only to be refused, because the usual error would repeat a password.
    @Argument(help: .private) var words: [String] = []

    func validate() throws {
        guard 4...31 ~= cost else { throw ValidationError("--cost must be from 4 to 31.") }
        guard words.isEmpty else {
            throw ValidationError(
                "The command takes no arguments. Type the password at the prompt, or pipe it in."
            )
        }
    }

    func run() throws {
        let line = try Self.readPassword()
        guard let password = String(validating: line, as: UTF8.self), !password.isEmpty,
            let hash = PasswordHash.make(Secret(password), cost: cost)
        else {
            throw OutputFormat.text.failure(
                .badArguments,
                "Invalid password: use 1 to \(PasswordHash.lengthMax) bytes of UTF-8 text."
            )
        }
        Terminal.say(hash)
    }

    /// Asks for a password on a terminal, or reads the first line of standard input.
    static func readPassword() throws -> [UInt8] {
        isatty(STDIN_FILENO) == 1 ? try askTwice() : firstLine()
    }

    private static func askTwice() throws -> [UInt8] {
        var saved = termios()
        let isKnown = tcgetattr(STDIN_FILENO, &saved) == 0
        var silent = saved
        silent.c_lflag = saved.c_lflag & ~tcflag_t(ECHO) | tcflag_t(ECHONL)
        // Ctrl-C must not leave the terminal without echo.
        signal(SIGINT) { _ in
            var current = termios()
            tcgetattr(STDIN_FILENO, &current)
            current.c_lflag |= tcflag_t(ECHO)
            tcsetattr(STDIN_FILENO, TCSAFLUSH, &current)
            _exit(128 + SIGINT)
        }
        guard isKnown, tcsetattr(STDIN_FILENO, TCSAFLUSH, &silent) == 0 else {
            throw OutputFormat.text.failure(
                .unsupported,
                "The terminal cannot hide input. Pipe the password in."
            )
        }
        defer { tcsetattr(STDIN_FILENO, TCSAFLUSH, &saved) }
        Terminal.write("Password: ")
        let password = firstLine()
        Terminal.write("Repeat the password: ")
        guard firstLine() == password else {
            throw OutputFormat.text.failure(
                .badArguments,
                "The passwords differ. Run the command again."
            )
        }
        return password
    }

    /// Reads one line without its ending, and stops after 4 KiB.
    private static func firstLine() -> [UInt8] {
        var line: [UInt8] = []
        while line.count < 4_096, let byte = UInt8(exactly: getchar()), byte != 10 {
            line.append(byte)
        }
        return line.last == 13 ? line.dropLast() : line
    }
}
