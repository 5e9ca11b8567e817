import Foundation
import Testing

extension EndToEnd {
    @Suite("Leftovers of a killed test run")
    struct LeftoversTests {
        @Test func `only the leftovers of ended runs are removed`() throws {
            let temporary = FileManager.default.temporaryDirectory
            // This stands for a test run. While it lives, other suites leave its files alone.
            let ended = try ChildProcess(
                ["/usr/bin/tail", "-f", "/dev/null"],
                folder: temporary,
                output: URL(filePath: "/dev/null"),
                errors: URL(filePath: "/dev/null")
            )
            let own = Leftovers.newFolder()
            let dead = temporary.appending(path: "wiber-run-\(ended.pid)-0badcafe")
            let volume = try Volume("n1", in: dead, megabytes: 16)
            let network = "wiber-run-\(ended.pid)-0badcafe-n1"
            defer {
                volume.close()
                _ = try? FileManager.default.removeItem(at: own)
                _ = try? FileManager.default.removeItem(at: dead)
            }
            try FileManager.default.createDirectory(at: own, withIntermediateDirectories: true)
            try Tool.run(["ip", "netns", "add", network])
            try ended.end(SIGKILL)
            Leftovers.remove()
            #expect(FileManager.default.fileExists(atPath: own.path))
            #expect(!FileManager.default.fileExists(atPath: dead.path))
            #expect(!FileManager.default.fileExists(atPath: "/run/netns/\(network)"))
            let mounts = try String(contentsOfFile: "/proc/self/mounts", encoding: .utf8)
            #expect(!mounts.contains(dead.path))
        }
    }
}
