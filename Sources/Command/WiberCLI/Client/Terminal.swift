import Foundation
import Glibc
import WiberAdminClient

/// Writes to standard output and standard error.
enum Terminal {
    /// The name of this binary in example commands.
    static var program: String {
        let typed = CommandLine.arguments.first ?? "wiber"
        return typed.contains("/") ? typed : "wiber"
    }

    static var isInteractive: Bool { isatty(STDERR_FILENO) == 1 }

    static func printError(_ text: String) {
        try? FileHandle.standardError.write(contentsOf: Data((text + "\n").utf8))
    }

    /// Writes text to standard error, without a newline.
    static func write(_ text: String) {
        try? FileHandle.standardError.write(contentsOf: Data(text.utf8))
    }

    /// Escapes control characters as `\xHH`, so that untrusted text cannot control the terminal.
    static func safe(_ text: String) -> String {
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
    static func say(_ text: String) { output(Array((text + "\n").utf8)) }

    /// Writes bytes to standard output without buffering, and exits if that fails.
    ///
    /// A closed pipe ends the process silently, as in `wiber sub orders | head`. Any other failure
    /// exits with status 1.
    static func output(_ bytes: [UInt8]) {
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

    static func printJSON(_ value: [String: Any]) { printEncoded(value) }

    static func printJSON(list: [Any]) { printEncoded(list) }

    private static func printEncoded(_ value: Any) {
        let options: JSONSerialization.WritingOptions = [.sortedKeys, .withoutEscapingSlashes]
        guard let data = try? JSONSerialization.data(withJSONObject: value, options: options) else {
            return
        }
        say(String(decoding: data, as: UTF8.self))
    }

    static func object(_ json: String) throws -> [String: Any] {
        guard let object = try? JSONSerialization.jsonObject(with: Data(json.utf8)),
            let fields = object as? [String: Any]
        else { throw ClientError.unexpected(json) }
        return fields
    }

    static func list(_ json: String) throws -> [[String: Any]] {
        guard let object = try? JSONSerialization.jsonObject(with: Data(json.utf8)) else {
            throw ClientError.unexpected(json)
        }
        if let one = object as? [String: Any] { return [one] }
        return object as? [[String: Any]] ?? []
    }

    /// Prints rows of text as a ``Table``.
    static func table(_ rows: [[String]]) {
        let count = rows.map(\.count).max() ?? 0
        Table(columns: Array(repeating: .text, count: count), rows: rows).print()
    }

    /// Prints the objects of `/api/topics` as a ``TopicTable``.
    static func topics(_ topics: [[String: Any]]) {
        TopicTable.print(topics.map { TopicOverview($0) })
    }

    static func text(_ value: Any?) -> String {
        // `JSONSerialization` represents a Boolean as an `NSNumber` of this type.
        if let number = value as? NSNumber, String(cString: number.objCType) == "c" {
            return "\(number.boolValue)"
        }
        guard let value, !(value is NSNull) else { return "-" }
        return "\(value)"
    }
}
