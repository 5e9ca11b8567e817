import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("wiber time and wiber demo time")
    struct TimeCommandTests {
        /// The temporary directories that demos have left in `folder`.
        private func leftovers(in folder: URL) throws -> [String] {
            try FileManager.default.contentsOfDirectory(atPath: folder.path)
                .filter { $0.hasPrefix("wiber-demo-") }
        }

        @Test func `time prints text or JSON, once or repeatedly`() throws {
            let (cluster, _) = try Cluster.withFakeClocks(nodes: 1, "")
            let node = cluster.nodes[0]
            let text = try node.run("time").output
            #expect(text.hasPrefix("Cluster time, as seen by n1: "), "\(text)")
            #expect(text.contains("±10.000 ms (assumed). Policy: protect."), "\(text)")
            #expect(text.hasSuffix("Synchronized: 1 of 1 clock ok.\n"), "\(text)")
            let json = try node.run("time --output json").output
            #expect(try JSON.decode(TimeReport.self, from: Data(json.utf8)).node == "n1")
            let watcher = try node.begin("time", "--watch")
            try eventually("the table is printed again") {
                watcher.output.ranges(of: "VS CLUSTER").count >= 2
            }
        }

        @Test func `the demo finds the skew, sorts the events and cleans up`() throws {
            let scratch = try Cluster(nodes: 1)
            let demo = try Command.run(
                [try Settings.binary(), "demo", "time"],
                environment: ["TMPDIR": scratch.folder.path],
                within: .seconds(60)
            )
            #expect(demo.isSuccess && demo.errors.isEmpty, "\(demo)")
            #expect(demo.output.contains(/n3 +OUTLIER/), "\(demo.output)")
            let sorted = demo.output.matches(of: /\| +\d+ +\+(\d+) ms/).map { String($0.1) }
            #expect(sorted == ["0", "100", "150", "220", "310", "400", "50", "620", "700"])
            #expect(demo.output.contains(/coupon applied +LATE/), "\(demo.output)")
            #expect(demo.output.split(separator: "\n").allSatisfy { $0.count <= 100 })
            #expect(try leftovers(in: scratch.folder).isEmpty)
        }

        @Test func `an interrupted demo stops its nodes and removes their data`() throws {
            let scratch = try Cluster(nodes: 1)
            let demo = try BackgroundCommand(
                ["demo", "time"],
                environment: ["TMPDIR": scratch.folder.path]
            )
            let pid: pid_t = try obtain("n3 is running") {
                guard let name = try leftovers(in: scratch.folder).first else { return nil }
                let file = scratch.folder.appending(path: "\(name)/n3/wiber.pid")
                return pid_t(try String(contentsOf: file, encoding: .utf8).filter(\.isNumber))
            }
            #expect(try demo.process.end(SIGINT) == .code(130))
            #expect(try leftovers(in: scratch.folder).isEmpty)
            try eventually("n3 is gone") { kill(pid, 0) != 0 }
        }
    }
}
