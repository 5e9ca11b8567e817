import Foundation
import Testing

extension EndToEnd {
    @Suite("Export and recovery")
    struct LostMajorityTests {
        private static let page = "docs/how-to/recover-from-a-lost-majority.md"
        private static let orders = "  - { name: orders }\n"

        /// The lines in the page's shell blocks.
        private func commandsOfPage() throws -> [String] {
            let file = Settings.projectRoot.appending(path: Self.page)
            return try String(contentsOf: file, encoding: .utf8).components(separatedBy: "```sh\n")
                .dropFirst().flatMap { $0.components(separatedBy: "```")[0].split(separator: "\n") }
                .map { String($0) }
        }

        /// Runs a line of the page; `nodes` play the page's n1, n2 and n3.
        private func follow(_ line: String, _ nodes: [Node], in folder: URL) throws -> String {
            let roles = Dictionary(uniqueKeysWithValues: zip(["n1", "n2", "n3"], nodes))
            var words = line.split(separator: " ").dropFirst().map { String($0) }
            let node = words.compactMap { roles[$0] }.first ?? nodes[0]
            if words[0] == "serve" {
                node.joins = words.contains("--join")
                try node.startAndWait(within: .seconds(60))
                return ""
            }
            words = words.map { word in
                if word.hasPrefix("/var/lib/") { return nodes[0].data.path }
                if word.hasPrefix("10.0.0.") { return "127.0.0.1" }
                return word == "4222" ? "\(node.port)" : roles[word]?.id ?? word
            }
            if words.contains("add-node") {
                try FileManager.default.removeItem(at: node.data)
                words += ["--rpc-port", "\(node.rpcPort)", "--http-port", "\(node.httpPort)"]
            }
            if words[0] != "data" { words += nodes[0].serverOption }
            let command = try Command.run(
                [try Settings.binary()] + words,
                folder: folder,
                within: .seconds(60)
            )
            try #require(command.isSuccess, "\(line): \(command)")
            return command.output
        }

        private func data(_ words: String...) throws -> Command {
            try Command.wiber(["data"] + words)
        }

        /// The contents of all files in a directory.
        private func files(in folder: URL) throws -> [String: Data] {
            var files: [String: Data] = [:]
            for name in try FileManager.default.subpathsOfDirectory(atPath: folder.path) {
                files[name] = FileManager.default.contents(atPath: folder.path + "/" + name)
            }
            return files
        }

        private func texts(at node: Node) throws -> [String?] {
            try obtain("the history") { try node.client().history("orders", from: 1) }
                .messages.map(\.data)
        }

        /// A killed single node with three messages in its write-ahead log.
        private func single() throws -> Cluster {
            let cluster = try Cluster.started(nodes: 1, topics: Self.orders)
            let client = try cluster.nodes[0].client()
            for text in ["first", "second", "third"] { try client.store("orders", text) }
            try cluster.nodes[0].kill()
            return cluster
        }

        @Test func `the how-to page leads from one survivor to three nodes`() throws {
            let topics = Self.orders + "  - { name: audit, replicas: 1 }\n"
            let cluster = try Cluster.started(nodes: 3, topics: topics)
            let client = try cluster.nodes[0].client()
            for topic in ["orders", "orders", "audit"] { try client.store(topic, "before") }
            let holder = try cluster.nodes[0].topic("audit").replicas.first?.node
            let survivor = try #require(cluster.nodes.last { $0.id != holder })
            let nodes = [survivor] + cluster.others(than: survivor)
            _ = try follow("wiber backup --all --to backup-monday", nodes, in: cluster.folder)
            for node in nodes.dropFirst() { try node.kill() }
            try eventually("the errors name the page") {
                try survivor.run("cluster status").output.contains(Self.page)
                    && HTTP.get("/healthz", port: survivor.httpPort).text.contains(Self.page)
            }
            let refused = try data("recover", survivor.data.path, "--yes")
            #expect(refused.exit == .code(1) && refused.errors.contains("running node"))
            try survivor.kill()

            let commands = try commandsOfPage()
            let before = try files(in: survivor.data)
            var outputs = try commands.prefix(2).map { try follow($0, nodes, in: cluster.folder) }
            let isUnchanged = try files(in: survivor.data) == before
            #expect(isUnchanged)
            for text in ["orders: last sequence 2", "audit: no local replica", "can lose"] {
                #expect(outputs[1].contains(text), "\(outputs[1])")
            }
            outputs += try commands.dropFirst(2).map { try follow($0, nodes, in: cluster.folder) }
            #expect(outputs.contains { $0.contains("LOST") }, "\(outputs)")
            _ = try follow("wiber backup --verify salvage", nodes, in: cluster.folder)
            #expect(try nodes[1].client().history("audit", from: 1).count == 1)

            try survivor.kill()
            try nodes[1].client().store("orders", "after")
            #expect(try texts(at: nodes[2]).prefix(3) == ["before", "before", "after"])
        }

        @Test func `a single node with a damaged log is exported and recovered`() throws {
            let cluster = try single()
            let node = cluster.nodes[0]
            let log = node.data.appending(path: "wal/00000001.wal")
            var bytes = try Data(contentsOf: log)
            let second = try #require(bytes.range(of: Data("second".utf8)))
            bytes[second.lowerBound] ^= 1
            try bytes.write(to: log)
            #expect(try data("repair", node.data.path, "--yes").exit == .code(1))
            #expect(throws: NodeEnded.self) { try node.startAndWait() }
            #expect(node.log.contains(Self.page), "\(node.logTail)")

            let backup = cluster.folder.appending(path: "salvage").path
            let export = try data("export", node.data.path, "--to", backup)
            #expect(export.isSuccess, "\(export)")
            #expect(export.output.contains("Gap in orders: message 2 is damaged."), "\(export)")
            #expect(try !data("export", node.data.path, "--to", node.data.path + "/x").isSuccess)
            #expect(try data("recover", node.data.path, "--yes").isSuccess)
            #expect(try data("check", node.data.path).isSuccess)
            try node.startAndWait()
            #expect(try texts(at: node) == ["first", "third"])
            #expect(try node.run("topic rm orders --yes").isSuccess)
            #expect(try node.wiber("restore", backup).isSuccess)
            #expect(try texts(at: node) == ["first", "third"])
        }

        @Test func `a recovery that is killed at every rename finishes when it is repeated`() throws
        {
            let cluster = try single()
            let node = cluster.nodes[0]
            let original = try Data(contentsOf: node.data.appending(path: "super"))
            let calls = "rename,renameat,renameat2"
            func recover(killedAtRename count: Int) throws -> Bool {
                let strace = [
                    "/usr/bin/strace", "-f", "-o", "/dev/null", "-e", "trace=\(calls)", "-e",
                    "inject=\(calls):signal=KILL:when=\(count)",
                ]
                let recover = [try Settings.binary(), "data", "recover", node.data.path, "--yes"]
                return try Command.run(strace + recover, within: .seconds(60)).isSuccess
            }
            // The first rename of each run publishes the process ID.
            var count = 2
            while !FileManager.default.fileExists(atPath: node.data.path + "/recovery.ready") {
                try #require(try !recover(killedAtRename: count) && count < 10)
                count += 1
            }
            #expect(throws: NodeEnded.self) { try node.startAndWait() }
            #expect(node.log.contains("was interrupted"), "\(node.logTail)")
            var kills = 0
            while try !recover(killedAtRename: 3) {
                kills += 1
                try #require(kills < 30)
            }
            #expect(kills >= 10)
            let kept = try Data(contentsOf: node.data.appending(path: "before-recovery/super"))
            #expect(kept == original)
            try node.startAndWait()
            #expect(try texts(at: node) == ["first", "second", "third"])
        }
    }
}
