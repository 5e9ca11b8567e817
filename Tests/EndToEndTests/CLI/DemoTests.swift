import Foundation
import Testing

extension EndToEnd {
    @Suite("wiber demo")
    struct DemoTests {
        /// Runs a demo to its end, checks that it succeeds and cleans up, and returns its output.
        private func output(of name: String) throws -> String {
            let scratch = try Cluster(nodes: 1)
            let demo = try Command.run(
                [try Settings.binary(), "demo", name],
                environment: ["TMPDIR": scratch.folder.path],
                within: .seconds(90)
            )
            #expect(demo.isSuccess && demo.errors.isEmpty, "\(demo)")
            #expect(demo.output.hasSuffix("The nodes are stopped, and their data is removed.\n"))
            // The width limit does not apply to commands and their output, which are indented.
            let narration = demo.output.split(separator: "\n").filter { !$0.hasPrefix("  ") }
            #expect(narration.allSatisfy { $0.count <= 100 }, "\(demo.output)")
            let files = try FileManager.default.contentsOfDirectory(atPath: scratch.folder.path)
            #expect(!files.contains { $0.hasPrefix("wiber-demo-") })
            return demo.output
        }

        /// The kernel gives a reserved port to no other program, and no test takes one in its range.
        @Test func `a demo lets the kernel choose its ports`() throws {
            let scratch = try Cluster(nodes: 1)
            let demo = try BackgroundCommand(
                ["demo", "dedup"],
                environment: ["TMPDIR": scratch.folder.path]
            )
            let ports = try obtain("the ports of the demo") { () -> [Int]? in
                let names = try FileManager.default.contentsOfDirectory(atPath: scratch.folder.path)
                guard let name = names.first(where: { $0.hasPrefix("wiber-demo-") }) else {
                    return nil
                }
                let file = scratch.folder.appending(path: "\(name)/cluster.yaml")
                let text = try String(contentsOf: file, encoding: .utf8)
                let ports = text.matches(of: /port: (\d+)/).compactMap { Int($0.1) }
                return ports.count == 9 ? ports : nil
            }
            #expect(ports.allSatisfy { $0 >= 32_000 }, "\(ports)")
            _ = try demo.process.end(SIGINT)
        }

        @Test func `failover elects another leader and loses nothing`() throws {
            let text = try output(of: "failover")
            let old = try #require(text.firstMatch(of: /Kill the leader, (n\d)/)?.1)
            let new = try #require(text.firstMatch(of: /elected (n\d)/)?.1)
            #expect(old != new)
            #expect(text.contains(/acknowledged [\d,]+ ms after the kill/), "\(text)")
            let read = text.matches(of: /orders +order (\d) paid/).map { String($0.1) }
            #expect(read == ["1", "2", "3", "4"])
            #expect(text.contains("UNDER-REPLICATED"), "\(text)")
            #expect(text.contains("\(old) has caught up"), "\(text)")
        }

        @Test func `storage survives a crash of all nodes and repairs a corrupt byte`() throws {
            let text = try output(of: "storage")
            #expect(text.contains("n3/wal/00000001.wal"), "\(text)")
            #expect(text.contains("checksum mismatch"), "\(text)")
            #expect(text.contains("group repaired"), "\(text)")
            let read = text.matches(of: /orders +order \d: (\d+) EUR/).map { String($0.1) }
            #expect(read == ["10", "20", "10", "20", "30", "40"])
        }

        @Test func `jobs runs a delayed job in order, and retries another until it is dead`() throws
        {
            let text = try output(of: "jobs")
            let done = text.matches(of: /(\w[\w ]*), attempt \d: done/).map { String($0.1) }
            #expect(done == ["bill Alice", "ship to Alice", "remind Alice"], "\(text)")
            #expect(text.contains("bill Bob, attempt 3: failed"), "\(text)")
            #expect(text.contains("$ kill -9"), "\(text)")
        }

        @Test func `dedup stores retries once, by ID and by content`() throws {
            let text = try output(of: "dedup")
            let replies = text.matches(of: /(Stored|Duplicate).* topic (\w+) with sequence (\d)/)
                .map { "\($0.1) \($0.2) \($0.3)" }
            #expect(
                replies == [
                    "Stored payments 1", "Duplicate payments 1", "Duplicate payments 1",
                    "Stored payments 2", "Stored readings 1", "Duplicate readings 1",
                    "Stored readings 2",
                ]
            )
            #expect(text.contains("$ kill -9"), "\(text)")
        }
    }
}
