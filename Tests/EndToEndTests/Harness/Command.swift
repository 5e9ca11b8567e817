import Foundation
import Testing

/// The result of a command that has finished.
struct Command: CustomTestStringConvertible {
    let exit: ChildProcess.Exit
    let output: String
    let errors: String

    var isSuccess: Bool { exit == .code(0) }

    /// Starts with the last errors, because the summary of a run shortens each failure.
    var testDescription: String { "\(String(errors.suffix(350)).debugDescription) from \(self)" }

    /// Runs the binary with these arguments.
    static func wiber(
        _ arguments: [String],
        input: String = "",
        within limit: Duration = .seconds(60)
    ) throws -> Command {
        try run([try Settings.binary()] + arguments, input: input, within: limit)
    }

    /// Runs a program by its path.
    static func run(
        _ arguments: [String],
        folder: URL = FileManager.default.temporaryDirectory,
        input: String = "",
        environment: [String: String] = [:],
        within limit: Duration = .seconds(60)
    ) throws -> Command {
        let name = "wiber-command-\(UUID().uuidString)"
        let inputFile = FileManager.default.temporaryDirectory.appending(path: name + ".in")
        try Data(input.utf8).write(to: inputFile)
        let output = FileManager.default.temporaryDirectory.appending(path: name + ".out")
        let errors = FileManager.default.temporaryDirectory.appending(path: name + ".err")
        defer {
            _ = try? FileManager.default.removeItem(at: inputFile)
            _ = try? FileManager.default.removeItem(at: output)
            _ = try? FileManager.default.removeItem(at: errors)
        }
        let process = try ChildProcess(
            arguments,
            folder: folder,
            input: inputFile,
            output: output,
            errors: errors,
            environment: environment
        )
        guard let exit = try? process.wait(within: limit) else {
            let printed = try [errors, output].map {
                String(decoding: try Data(contentsOf: $0).suffix(1_500), as: UTF8.self)
            }
            throw DeadlineMissed(
                what: "the end of \(arguments.suffix(3))",
                limit: limit,
                lastError: "its errors and its output ended with \(printed)"
            )
        }
        return Command(
            exit: exit,
            output: try String(contentsOf: output, encoding: .utf8),
            errors: try String(contentsOf: errors, encoding: .utf8)
        )
    }
}
