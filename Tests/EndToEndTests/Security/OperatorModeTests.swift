import Foundation
import Testing

extension EndToEnd {
    @Suite("Operator mode and auth callouts")
    struct OperatorModeTests {
        @Test(arguments: ["cluster", "mesh", "memory", "callout"])
        func `JWTs from another library decide who may log in`(scenario: String) throws {
            let folder = FileManager.default.temporaryDirectory.appending(
                path: "wiber-operator-\(UUID().uuidString)"
            )
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let link = folder.appending(path: "nats-server").path
            try FileManager.default.createSymbolicLink(
                atPath: link,
                withDestinationPath: Settings.binary()
            )
            let command = Python.script("wibertests.security.operator_mode")
            let ports = try FreePorts.take(9).map { "\($0)" }
            let errors = folder.appending(path: "errors")
            let script = try ChildProcess(
                command + [scenario, link, folder.path] + ports,
                folder: folder,
                output: errors,
                errors: errors
            )
            let status = try script.wait(within: .seconds(180))
            let output = try String(contentsOf: errors, encoding: .utf8)
            #expect(status == .code(0), "\(output.suffix(2_000))")
        }
    }
}
