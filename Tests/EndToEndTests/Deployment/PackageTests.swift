import Foundation
import Testing

extension EndToEnd {
    @Suite("Packages")
    struct PackageTests {
        private static let sources = Settings.projectRoot.appending(path: "packaging")

        private func read(_ file: URL) throws -> String {
            try String(contentsOf: file, encoding: .utf8)
        }

        private func withFolder(_ body: (URL) throws -> Void) throws {
            let folder = Leftovers.newFolder()
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            defer { try? FileManager.default.removeItem(at: folder) }
            try body(folder)
        }

        @Test func `the Debian package and the tarball are complete, and the package serves`()
            throws
        {
            try withFolder { folder in
                let script = Self.sources.appending(path: "build").path
                let build = try Command.run(
                    [script, "--fast", try Settings.binary(), folder.path],
                    within: .seconds(180)
                )
                try #require(build.isSuccess, "\(build.errors)")
                let files = build.output.split(separator: "\n").map { String($0) }
                try #require(files.count == 3)
                let root = folder.appending(path: "unpacked")
                try Tool.run(["dpkg-deb", "--extract", files[1], root.path])
                let packaged = try Tool.run(["dpkg-deb", "--contents", files[1]])
                for listing in [packaged, try Tool.run(["tar", "-tf", files[0]])] {
                    for name in try expectedFiles() {
                        #expect(listing.contains("/\(name)\n"), "\(name) is missing")
                    }
                }
                let conffiles = try Tool.run(["dpkg-deb", "--info", files[1], "conffiles"])
                #expect(conffiles.contains("/etc/wiber/wiber.yaml"))
                let depends = try Tool.run(["dpkg-deb", "--field", files[1], "Depends"])
                #expect(!depends.contains("zlib") && !depends.contains("zstd"), "\(depends)")
                try serve(from: root)
            }
        }

        /// The fixed files, and a man page for each command in the reference.
        private func expectedFiles() throws -> [String] {
            let reference = Settings.projectRoot.appending(path: "docs/reference/commands.md")
            let pages = try read(reference).split(separator: "\n")
                .filter { $0.hasPrefix("## wiber") || $0.hasPrefix("### wiber") }
                .map { $0.split(separator: " ").dropFirst().joined(separator: "-") + ".1.gz" }
            try #require(pages.contains("wiber-topic-add.1.gz"))
            return pages + [
                "bin/wiber", "completions/wiber", "_wiber", "wiber.fish", "wiber.service",
                "wiber.yaml",
            ]
        }

        /// Runs the unit's command below `root`, on free ports, and publishes a message.
        private func serve(from root: URL) throws {
            let ports = try FreePorts.take(3)
            let configuration = root.appending(path: "etc/wiber/wiber.yaml")
            let addresses = "port: \(ports[0]), rpc_port: \(ports[1]), http_port: \(ports[2]) }"
            let yaml = try read(configuration).replacing("port: 4222 }", with: addresses)
                .replacing("/var/lib", with: root.path)
            try Data(yaml.utf8).write(to: configuration)
            let unit = try read(root.appending(path: "lib/systemd/system/wiber.service"))
            let line = unit.split(separator: "\n").first { $0.hasPrefix("ExecStart=") }
            let words = try #require(line).dropFirst("ExecStart=".count).split(separator: " ")
            let command = words.filter { !$0.hasPrefix("$") }.map { word -> String in
                word.hasPrefix("/") ? root.path + String(word) : String(word)
            }
            let node = try ChildProcess(
                command,
                folder: root,
                output: root.appending(path: "output"),
                errors: root.appending(path: "errors")
            )
            let publish = [command[0], "pub", "news", "hello", "-s", "127.0.0.1:\(ports[0])"]
            try eventually("the packaged node stores a message", within: .seconds(30)) {
                try Command.run(publish).isSuccess
            }
            try #require(unit.contains("\nKillSignal=SIGUSR2\n"))
            #expect(try node.end(SIGUSR2) == .code(0))
        }

        @Test func `the configuration in the Kubernetes example is valid`() throws {
            let lines = try read(Self.sources.appending(path: "kubernetes.yaml"))
                .split(separator: "\n")
            let block = lines.drop { $0 != "  wiber.yaml: |" }.dropFirst()
                .prefix { $0.hasPrefix("    ") }.map { String($0.dropFirst(4)) }
            try withFolder { folder in
                let file = folder.appending(path: "wiber.yaml")
                try Data(block.joined(separator: "\n").utf8).write(to: file)
                let check = try Command.wiber(["config", "check", file.path])
                #expect(check.isSuccess && !check.output.contains("warning"), "\(check)")
            }
        }
    }
}
