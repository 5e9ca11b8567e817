import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("Refusing to start, and saying what to do")
    struct RefusalTests {
        @Test func `a data directory in use is left alone`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            let folder = cluster.folder
            let free = try FreePorts.take(2)
            let second = folder.appending(path: "second.yaml")
            let yaml = """
                cluster: test
                nodes: [{ id: n1, host: 127.0.0.1, port: \(free[0]), http_port: \(free[1]) }]

                """
            try Data(yaml.utf8).write(to: second)
            let command = try Command.wiber([
                "serve", "--config", second.path, "--node", "n1", "--data",
                folder.appending(path: "data").path,
            ])
            expectRefusal(command, naming: ["in use"])
            #expect(try node.client().request("PING") == "PONG")
        }

        @Test func `a wiped directory under an old id is refused`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.nodes[0].client().store("notes", "hello")
            let node = cluster.nodes[1]
            try node.kill()
            try FileManager.default.removeItem(at: node.data)
            try expectToEnd(node, naming: ["replace-node"])
            try cluster.nodes[0].client().store("notes", "again")
        }

        @Test func `data of another cluster is refused`() throws {
            let ours = try Cluster.started(nodes: 3)
            let theirs = try Cluster.started(nodes: 3)
            let node = ours.nodes[1]
            try node.kill()
            try theirs.nodes[1].kill()
            try FileManager.default.removeItem(at: node.data)
            try FileManager.default.copyItem(at: theirs.nodes[1].data, to: node.data)
            try expectToEnd(node, naming: ["cluster"])
            try ours.nodes[0].client().store("notes", "hello")
        }

        @Test func `a node refuses to start if both copies of the hard state are damaged`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            try node.client().store("notes", "hello")
            try node.terminate()
            let hard = node.data.appending(path: "hard")
            let size = try Data(contentsOf: hard).count
            try Data(repeating: 0xA5, count: size).write(to: hard)
            try expectToEnd(node, naming: ["hard"])
        }

        @Test func `a flipped byte in the middle of the log is found`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            let client = try node.client()
            for number in 0..<200 { try client.store("notes", "text \(number)") }
            try node.terminate()
            let healthy = try Command.wiber(["data", "check", node.data.path])
            #expect(healthy.isSuccess, "\(healthy.output)\(healthy.errors)")

            let (file, offset) = try Self.find("text 57", under: node.data)
            var bytes = try Data(contentsOf: file)
            bytes[offset] ^= 0x10
            try bytes.write(to: file)
            let damaged = try Command.wiber(["data", "check", node.data.path])
            #expect(damaged.exit == .code(1), "\(damaged.output)\(damaged.errors)")
            try expectToEnd(node, naming: [])
        }

        @Test func `a node refuses an ambiguous or wrongly nested data directory`() throws {
            let cluster = try Cluster(nodes: 1)
            let own = cluster.folder.appending(path: "all/n1")
            let other = cluster.folder.appending(path: "all/n2")
            for folder in [own, other] {
                try FileManager.default.createDirectory(
                    at: folder,
                    withIntermediateDirectories: true
                )
            }
            let all = own.deletingLastPathComponent().path
            expectRefusal(try Command.wiber(["serve", "--data", all]), naming: ["several nodes"])
            try Data().write(to: own.appending(path: "super"))
            let command = try Command.wiber(["serve", "--data", own.path])
            expectRefusal(command, naming: ["Use --data \(all)"])
        }

        @Test func `a port in use is named`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let folder = cluster.folder
            let other = folder.appending(path: "other.yaml")
            let node = cluster.nodes[0]
            let free = try FreePorts.take(1)
            let yaml = """
                nodes: [{ id: n1, host: 127.0.0.1, port: \(node.port), http_port: \(free[0]) }]

                """
            try Data(yaml.utf8).write(to: other)
            let command = try Command.wiber([
                "serve", "--config", other.path, "--node", "n1", "--data",
                folder.appending(path: "elsewhere").path,
            ])
            expectRefusal(command, naming: ["\(node.port)"])
        }

        @Test func `every configuration error is listed with its line`() throws {
            let cluster = try Cluster(nodes: 1)
            let file = cluster.folder.appending(path: "bad.yaml")
            let yaml = """
                cluster: test
                nodes:
                  - { id: n1, host: 127.0.0.1, port: 9101 }
                  - { id: n1, host: 127.0.0.1, port: 9101 }
                retentoin: 5
                topics:
                  - { name: "no good name", replicas: 3 }

                """
            try Data(yaml.utf8).write(to: file)
            let command = try Command.wiber(["config", "check", file.path])
            #expect(!command.isSuccess)
            let text = command.output + command.errors
            for location in ["bad.yaml:4:", "bad.yaml:5:1:", "bad.yaml:7:"] {
                #expect(text.contains(location), "\(location) is not in:\n\(text)")
            }
        }

        /// Starts a node, and expects it to exit with an error that contains `words`.
        private func expectToEnd(_ node: Node, naming words: [String]) throws {
            let before = node.log.count
            try node.start()
            let exit = try node.process?.wait(within: .seconds(20))
            let said = Self.withoutStartLine(String(node.log.dropFirst(before)))
            #expect(exit != .code(0), "\(said)")
            if case .signal(let number) = exit { Issue.record("signal \(number):\n\(said)") }
            #expect(!said.isEmpty)
            for word in words { #expect(said.contains(word), "\(word) is not in:\n\(said)") }
        }

        private func expectRefusal(_ command: Command, naming words: [String]) {
            let said = Self.withoutStartLine(command.errors)
            #expect(!command.isSuccess, "\(said)")
            if case .signal(let number) = command.exit {
                Issue.record("signal \(number):\n\(said)")
            }
            for word in words { #expect(said.contains(word), "\(word) is not in:\n\(said)") }
        }

        /// The log without its start-up line, whose paths could match the expected words by
        /// accident.
        private static func withoutStartLine(_ log: String) -> String {
            let lines = log.split(separator: "\n").filter { !$0.contains("starting wiber") }
            return lines.joined(separator: "\n")
        }

        /// The file under `folder` that contains `text`, and the offset of the text.
        private static func find(_ text: String, under folder: URL) throws -> (URL, Int) {
            let all = FileManager.default.enumerator(at: folder, includingPropertiesForKeys: nil)
            for file in all?.allObjects as? [URL] ?? [] {
                guard !file.path.contains("/logs/"), let bytes = try? Data(contentsOf: file),
                    let range = bytes.range(of: Data(text.utf8))
                else { continue }
                return (file, range.lowerBound)
            }
            throw UnexpectedReply(request: "find \(text)", reply: "nothing under \(folder.path)")
        }
    }
}
