import Foundation
import Testing

extension EndToEnd {
    @Suite("A node under a service manager")
    struct ServiceManagerTests {
        @Test func `a node reports ready without a quorum, and a typo prevents restarts`() throws {
            try run("wibertests.systemd.service_manager", on: "packaging/wiber.service")
        }

        @Test func `a crash leaves a trace, lines have priorities, and a start can be stopped`()
            throws
        {
            try run("wibertests.systemd.signals", on: ".")
        }

        private func run(_ module: String, on path: String) throws {
            let folder = Leftovers.newFolder()
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            let root = Settings.projectRoot
            let script = Python.script(module, interpreter: Python.systemInterpreter)
            let input = root.appending(path: path).path
            let ports: [String] = try FreePorts.take(3).map { "\($0)" }
            let binary = try Settings.binary()
            let result = try Command.run(
                script + [binary, input, folder.path] + ports,
                within: .seconds(120)
            )
            #expect(result.isSuccess, "\(result.errors.suffix(4_000))")
        }
    }
}
