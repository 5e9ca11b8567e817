import Foundation
import Testing

extension EndToEnd {
    @Suite("The README and the tutorial")
    struct ReadmeTests {
        /// Commands that build or test the project, which this test does not run itself.
        private static let builders: Set<String> = ["./dev up", "./dev check", "./dev check --all"]

        private static let tutorial = "docs/tutorial.md"

        @Test func `the commands of the README work as printed`() throws {
            let commands = Self.blocks("sh", of: try read("README.md")).flatMap { $0 }
            #expect(Set(commands).isSuperset(of: Self.builders))
            try follow("README.md") { folder, _ in
                let history = try Command.run(
                    [try Settings.binary(), "history", "notifications", "--json"],
                    environment: Self.environment(in: folder)
                )
                // curl succeeds even if the node refuses its request.
                #expect(history.output.contains("over HTTP"), "\(history.output)\(history.errors)")
                #expect(history.output.contains("lamport"))
            }
        }

        @Test func `each command in the table of goals exists`() throws {
            let commands = try read("README.md").matches(of: /\| `(wiber [a-z ]+)[^`]*` \|/).map(
                \.1
            )
            #expect(commands.count >= 8)
            for command in commands {
                let words = command.split(separator: " ").map(String.init).filter {
                    $0 != "notifications"
                }
                let help = try Command.wiber(Array(words.dropFirst()) + ["--help"])
                #expect(
                    help.output.contains("USAGE: " + words.joined(separator: " ")),
                    "\(command)"
                )
            }
        }

        @Test func `the commands and the worker of the tutorial work as printed`() throws {
            try follow(Self.tutorial, then: runWorker)
        }

        /// Runs the `sh` blocks of a page line by line, with the example's ports replaced by free
        /// ones.
        ///
        /// No command names a server, so each must find the cluster by itself.
        private func follow(
            _ page: String,
            then finish: (URL, [(old: String, new: String)]) throws -> Void = { _, _ in }
        ) throws {
            let commands = Self.blocks("sh", of: try read(page)).flatMap { $0 }
            #expect(commands.first == "./dev up")
            let (cluster, ports) = try startAsDevUpDoes()
            defer { try? FileManager.default.removeItem(at: cluster.folder) }
            defer { _ = try? cluster.process.end(SIGINT) }
            let binary = URL(filePath: try Settings.binary()).deletingLastPathComponent().path
            var environment = Self.environment(in: cluster.folder)
            environment["PATH"] = "\(binary):\(ProcessInfo.processInfo.environment["PATH"] ?? "")"
            for var line in commands where !Self.builders.contains(line) {
                for (old, new) in ports { line = line.replacing(old, with: new) }
                let command = try Command.run(
                    ["/bin/bash", "-euo", "pipefail", "-c", line],
                    folder: cluster.folder,
                    environment: environment,
                    within: .seconds(180)
                )
                #expect(command.isSuccess, "\(line)\n\(command.output)\(command.errors)")
            }
            try finish(cluster.folder, ports)
        }

        /// Runs the tutorial's Python worker until it has printed the output that the page shows.
        private func runWorker(in folder: URL, ports: [(old: String, new: String)]) throws {
            let page = try read(Self.tutorial)
            let programs = Self.blocks("python", of: page).map { $0.joined(separator: "\n") }
            var program = try #require(programs.first { $0.contains("ack_sync") })
            for (old, new) in ports { program = program.replacing(old, with: new) }
            let output = folder.appending(path: "worker.out")
            let worker = try ChildProcess(
                Python.program(program),
                folder: folder,
                output: output,
                errors: folder.appending(path: "worker.err")
            )
            defer { _ = try? worker.end(SIGKILL) }
            try eventually("the worker prints what the tutorial shows") {
                let text = try String(contentsOf: output, encoding: .utf8)
                return !text.isEmpty && page.contains("```text\n\(text)```")
            }
        }

        /// Keeps the commands away from any other cluster that the developer is running.
        private static func environment(in folder: URL) -> [String: String] {
            ["XDG_STATE_HOME": folder.path, "WIBER_SERVER": "", "NATS_URL": ""]
        }

        @Test func `the example configuration is valid`() throws {
            let example = Settings.projectRoot.appending(path: "examples/cluster.yaml").path
            let command = try Command.wiber(["config", "check", example])
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
        }

        @Test func `dev lists its commands, and refuses an unknown one`() throws {
            let dev = Settings.projectRoot.appending(path: "dev").path
            let help = try Command.run([dev, "help"])
            #expect(help.isSuccess)
            for name in [
                "up", "check", "privileged", "fix", "sim", "soak", "bench", "fuzz", "help",
            ] {
                #expect(help.output.contains("./dev \(name)"))
            }
            let command = try Command.run([dev, "nonsense"])
            #expect(!command.isSuccess)
            #expect(command.errors.contains("nonsense"))
        }

        private struct RunningCluster {
            let process: ChildProcess
            let folder: URL
        }

        /// `./dev up` without the build: the example's configuration on free ports.
        private func startAsDevUpDoes() throws -> (RunningCluster, [(old: String, new: String)]) {
            let folder = FileManager.default.temporaryDirectory
                .appending(path: "wiber-readme-\(UUID().uuidString.prefix(8))")
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            let free = try FreePorts.take(12)
            var yaml = try read("examples/cluster.yaml")
            var ports: [(old: String, new: String)] = []
            for (index, port) in [9101, 9102, 9103].enumerated() {
                let own = free[index * 3..<index * 3 + 3].map { "\($0)" }
                yaml = yaml.replacing(
                    "port: \(port), app_port: \(port - 1_000) }",
                    with: "port: \(own[0]), rpc_port: \(own[1]), http_port: \(own[2]),"
                        + " app_port: \(free[9 + index]) }"
                )
                ports.append(("127.0.0.1:\(port - 1_000)", "127.0.0.1:\(free[9 + index])"))
                ports.append(("127.0.0.1:\(port)", "127.0.0.1:\(own[0])"))
            }
            let configuration = folder.appending(path: "cluster.yaml")
            try Data(yaml.utf8).write(to: configuration)
            let process = try ChildProcess(
                [
                    try Settings.binary(), "cluster", "up", "--config", configuration.path,
                    "--data", "wiber-data",
                ],
                folder: folder,
                output: folder.appending(path: "up.out"),
                errors: folder.appending(path: "up.err"),
                environment: Self.environment(in: folder)
            )
            for index in 0..<3 {
                let port = try #require(Int(free[index * 3 + 2].description))
                try eventually("node \(index + 1) ready", within: .seconds(30)) {
                    try HTTP.get("/healthz", port: port).status == 200
                }
            }
            return (RunningCluster(process: process, folder: folder), ports)
        }

        private func read(_ path: String) throws -> String {
            try String(contentsOf: Settings.projectRoot.appending(path: path), encoding: .utf8)
        }

        /// The lines of each block that is marked with the language.
        private static func blocks(_ language: String, of text: String) -> [[String]] {
            var blocks: [[String]] = []
            var isWanted = false
            for line in text.split(separator: "\n") {
                if line.hasPrefix("```") {
                    isWanted = line == "```" + language
                    if isWanted { blocks.append([]) }
                } else if isWanted {
                    blocks[blocks.count - 1].append(String(line))
                }
            }
            return blocks
        }
    }
}
