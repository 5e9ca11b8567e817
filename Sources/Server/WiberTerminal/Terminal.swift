import Foundation
import Glibc

/// Writes to standard output and standard error.
package enum Terminal {
    /// The name of this binary in example commands.
    package static var program: String {
        let typed = CommandLine.arguments.first ?? "wiber"
        return typed.contains("/") ? typed : "wiber"
    }

    /// Whether standard error is a terminal.
    package static var isInteractive: Bool { isatty(STDERR_FILENO) == 1 }

    /// Whether standard output is a terminal.
    package static var isOutputInteractive: Bool { isatty(STDOUT_FILENO) == 1 }

    /// Writes a line to standard error.
    package static func printError(_ text: String) {
        try? FileHandle.standardError.write(contentsOf: Data((text + "\n").utf8))
    }

    /// Writes text to standard error, without a newline.
    package static func write(_ text: String) {
        try? FileHandle.standardError.write(contentsOf: Data(text.utf8))
    }

    /// Escapes control characters as `\xHH`, so that untrusted text cannot control the terminal.
    package static func safe(_ text: String) -> String {
        guard text.unicodeScalars.contains(where: isControl) else { return text }
        var safe = ""
        for scalar in text.unicodeScalars {
            if isControl(scalar) {
                safe += String(format: "\\x%02x", scalar.value)
            } else {
                safe.unicodeScalars.append(scalar)
            }
        }
        return safe
    }

    private static func isControl(_ scalar: UnicodeScalar) -> Bool {
        scalar.value < 32 && scalar != "\t" || (127..<160).contains(scalar.value)
    }

    /// Writes a line to standard output without buffering, and exits if that fails.
    package static func say(_ text: String) { output(Array((text + "\n").utf8)) }

    /// Writes bytes to standard output without buffering, and exits if that fails.
    ///
    /// A closed pipe ends the process silently, as in `wiber sub orders | head`. Any other failure
    /// exits with status 1.
    package static func output(_ bytes: [UInt8]) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes {
                Glibc.write(STDOUT_FILENO, $0.baseAddress, $0.count)
            }
            rest.removeFirst(max(0, count))
            guard count < 0, errno != EINTR else { continue }
            if errno == EPIPE {
                // SwiftNIO ignores this signal for the whole process once it has a socket.
                signal(SIGPIPE, SIG_DFL)
                raise(SIGPIPE)
            }
            printError("wiber: Cannot write to standard output. The output is incomplete.")
            exit(1)
        }
    }

    /// Prints rows of text as a ``Table``.
    package static func table(_ rows: [[String]]) {
        let count = rows.map(\.count).max() ?? 0
        Table(columns: Array(repeating: .text, count: count), rows: rows).print()
    }
}
