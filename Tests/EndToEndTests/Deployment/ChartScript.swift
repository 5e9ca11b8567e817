import Foundation
import Testing

/// Runs the scripts in `Clients/kubernetes`.
enum ChartScript {
    /// Runs a script with the binary and an empty folder, and expects it to succeed.
    static func run(_ name: String, _ arguments: [String] = []) throws {
        let folder = Leftovers.newFolder()
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let python = Settings.projectRoot.appending(path: ".venv/bin/python").path
        let script = Settings.projectRoot
            .appending(path: "Tests/EndToEndTests/Clients/kubernetes/\(name)").path
        let result = try Command.run(
            [python, "-B", script, try Settings.binary(), folder.path] + arguments,
            within: .seconds(1_200)
        )
        print(result.output.suffix(20_000))
        #expect(result.isSuccess, "\(result.errors.suffix(4_000))")
    }
}
