import Foundation
import Testing

/// Runs the scripts in `wibertests/kubernetes`.
enum ChartScript {
    /// Runs a script with the binary and an empty folder, and expects it to succeed.
    static func run(_ name: String, _ arguments: [String] = []) throws {
        let folder = Leftovers.newFolder()
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let result = try Command.run(
            Python.script("wibertests.kubernetes.\(name)") + [try Settings.binary(), folder.path]
                + arguments,
            within: .seconds(1_200)
        )
        print(result.output.suffix(20_000))
        #expect(result.isSuccess, "\(result.errors.suffix(4_000))")
    }
}
