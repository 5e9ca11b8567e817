import Foundation
import Glibc

/// Runs system commands, mostly for faults that need root.
enum Tool {
    /// Throws unless this process runs as root.
    static func requireRoot(for purpose: String) throws {
        guard geteuid() == 0 else { throw NotRoot(purpose: purpose) }
    }

    /// Runs a command and returns its output, or throws if it fails.
    @discardableResult
    static func run(_ arguments: [String], input: String = "") throws -> String {
        let path = "PATH=/usr/sbin:/usr/bin:/sbin:/bin"
        let command = try Command.run(["/usr/bin/env", path] + arguments, input: input)
        guard command.isSuccess else {
            let text = (command.output + command.errors).trimmingCharacters(in: .newlines)
            throw ToolFailed(command: arguments.joined(separator: " "), text: text)
        }
        return command.output
    }
}

struct NotRoot: Error, CustomStringConvertible {
    let purpose: String
    var description: String {
        "\(purpose) need root. Run `./dev check --all`, which asks for it."
    }
}

struct ToolFailed: Error, CustomStringConvertible {
    let command: String
    let text: String
    var description: String { "\(command): \(text)" }
}
