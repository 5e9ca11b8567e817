import Foundation
import Testing

extension EndToEnd {
    @Suite("A node under a service manager")
    struct ServiceManagerTests {
        @Test func `a node reports ready without a quorum, and a typo prevents restarts`() throws {
            let folder = Leftovers.newFolder()
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let root = Settings.projectRoot
            let script = Python.script(
                "wibertests.systemd.service_manager",
                interpreter: Python.systemInterpreter
            )
            let unit = root.appending(path: "packaging/wiber.service").path
            let ports: [String] = try FreePorts.take(3).map { "\($0)" }
            let binary = try Settings.binary()
            let result = try Command.run(
                script + [binary, unit, folder.path] + ports,
                within: .seconds(120)
            )
            #expect(result.isSuccess, "\(result.errors.suffix(4_000))")
        }
    }
}
