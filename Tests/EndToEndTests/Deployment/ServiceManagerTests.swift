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
            let script = root.appending(path: "Tests/EndToEndTests/Clients/service_manager.py").path
            let unit = root.appending(path: "packaging/wiber.service").path
            let ports: [String] = try FreePorts.take(3).map { "\($0)" }
            let binary = try Settings.binary()
            let result = try Command.run(
                ["/usr/bin/python3", "-B", script, binary, unit, folder.path] + ports,
                within: .seconds(120)
            )
            #expect(result.isSuccess, "\(result.errors.suffix(4_000))")
        }
    }
}
