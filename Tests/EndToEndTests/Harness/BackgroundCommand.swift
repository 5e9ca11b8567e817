import Foundation

/// A `wiber` command that keeps running while the test goes on.
///
/// It is killed when released.
final class BackgroundCommand {
    let process: ChildProcess
    private let folder = FileManager.default.temporaryDirectory
        .appending(path: "wiber-command-\(UUID().uuidString)")

    init(_ arguments: [String], environment: [String: String] = [:]) throws {
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        process = try ChildProcess(
            [try Settings.binary()] + arguments,
            folder: folder,
            output: folder.appending(path: "output"),
            errors: folder.appending(path: "errors"),
            environment: environment
        )
    }

    deinit { try? FileManager.default.removeItem(at: folder) }

    var output: String { read("output") }
    var errors: String { read("errors") }

    /// Waits until standard error contains `text`.
    func wait(forNote text: String) throws {
        try eventually("the command says '\(text)'") { errors.contains(text) }
    }

    private func read(_ name: String) -> String {
        (try? String(contentsOf: folder.appending(path: name), encoding: .utf8)) ?? ""
    }
}
