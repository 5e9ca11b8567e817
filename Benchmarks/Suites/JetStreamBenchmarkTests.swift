import Foundation
import Glibc
import Testing

extension EndToEnd {
    /// Runs the same JetStream load against Wiber and nats-server in turn.
    ///
    /// `./dev check --all` makes one short round, which shows that the measurement works.
    /// `./dev bench all` enforces the limits.
    @Suite("JetStream benchmarks against nats-server")
    struct JetStreamBenchmarks {
        private struct Report: Decodable {
            struct Result: Decodable {
                let messages: Int
                let seconds: Double
            }
            let results: [Result]
        }

        private struct StreamInfo: Decodable {
            struct Replica: Decodable { let current: Bool }
            struct Group: Decodable {
                let leader: String?
                let replicas: [Replica]?
            }
            let cluster: Group?
        }

        /// Clusters of both servers, whose nodes are named n1, n2 and so on.
        private struct Contestants {
            let ours: Cluster
            let theirs: [ReferenceServer]

            init(nodes count: Int) throws {
                ours = try Cluster.started(nodes: count)
                theirs = try ReferenceServer.jetStream(nodes: count, in: ours.folder)
            }

            /// The client ports of nats-server's nodes, and those of Wiber's.
            var ports: [[Int]] { [theirs.map(\.port), ours.nodes.map(\.port)] }
        }

        /// Clients connect to any node, so both the leader and a follower are measured.
        @Test func `a bucket takes puts twice as fast as on nats-server, and gets as fast`() throws
        {
            let servers = try Contestants(nodes: 3)
            let (keys, count) = Settings.isBench ? (100_000, 300_000) : (200, 200)
            func rate(_ verb: [String], _ port: Int) throws -> Double {
                let arguments = ["kv"] + verb + ["--keys", "\(keys)", "--messages"]
                return Double(count) / (try seconds(count, arguments, port))
            }
            let leaders = try servers.ports.map { ports in
                _ = try rate(["put", "--replicas", "3"], ports[0])
                return try leader(of: "KV_bench", ports)
            }
            print(Self.heading)
            for (verb, factor) in [("put", 2.0), ("get", 1.0)] {
                for (offset, node) in ["the leader", "a follower"].enumerated() {
                    var rates: [[Double]] = [[], []]
                    for _ in 0..<(Settings.isBench ? 3 : 1) {
                        for (index, ports) in servers.ports.enumerated() {
                            rates[index].append(
                                try rate([verb], ports[(leaders[index] + offset) % 3])
                            )
                        }
                    }
                    let (their, our) = (median(rates[0]), median(rates[1]))
                    let figures = String(format: "%.0f | %.0f | %.1f", their, our, our / their)
                    print("| key-value \(verb) through \(node) | \(figures) | \(Int(factor)) |")
                    if Settings.isBench { #expect(our >= factor * their, "\(verb), \(node)") }
                }
            }
            withExtendedLifetime(servers) {}
        }

        /// Each node gets a new cluster, so that no round inherits the topics of another.
        @Test(arguments: Settings.isBench ? [0, 1, 2] : [0])
        func `streams are created quickly through any node`(node: Int) throws {
            let servers = try Contestants(nodes: 3)
            let count = Settings.isBench ? 1_000 : 10
            let arguments = ["streams", "--replicas", "3", "--keep", "--count"]
            // The first server's idle streams must not slow down the second one.
            let our = try seconds(count, arguments, servers.ours.nodes[node].port)
            for node in servers.ours.nodes { try node.kill() }
            let their = try seconds(count, arguments, servers.theirs[node].port)
            print(Self.heading)
            let figures = String(format: "%.1f | %.1f | %.1f", their, our, their / our)
            print("| \(count) streams, R3, through n\(node + 1), s | \(figures) | under 15 s |")
            if Settings.isBench { #expect(our < 15) }
            withExtendedLifetime(servers) {}
        }

        @Test func `idle consumers cost little CPU and memory`() throws {
            let servers = try Contestants(nodes: 1)
            let count = Settings.isBench ? 10_000 : 50
            let node = servers.ours.nodes[0]
            let our = try idleCost(count, node.port, try #require(node.process))
            let their = try idleCost(count, servers.theirs[0].port, servers.theirs[0].process)
            print(Self.heading)
            let cpu = String(format: "%.1f | %.1f", their.percent, our.percent)
            print("| \(count) idle consumers, % of a core | \(cpu) | | under 2 |")
            let memory = "\(Int(their.megabytes)) | \(Int(our.megabytes))"
            print("| \(count) idle consumers, added MB | \(memory) | | under 100 |")
            if Settings.isBench { #expect(our.percent < 2 && our.megabytes < 100) }
            withExtendedLifetime(servers) {}
        }

        private static let heading =
            "| what | nats-server | Wiber | ratio | must |\n|---|---|---|---|---|"

        /// Returns the position of a stream's leader among the ports.
        private func leader(of stream: String, _ ports: [Int]) throws -> Int {
            let client = try JetStreamClient(port: ports[0])
            return try obtain("a leader whose followers are current") {
                let info: StreamInfo = try client.call("STREAM.INFO.\(stream)")
                guard let group = info.cluster,
                    group.replicas?.allSatisfy(\.current) == true
                else { return nil }
                return ports.indices.first { group.leader == "n\($0 + 1)" }
            }
        }

        /// Creates consumers, and returns the server's CPU use and its growth in memory.
        private func idleCost(
            _ count: Int,
            _ port: Int,
            _ process: ChildProcess
        ) throws -> (percent: Double, megabytes: Double) {
            let before = try process.usage()
            _ = try seconds(count, ["consumers", "--keep", "--count"], port)
            let span = Duration.milliseconds(Settings.isBench ? 10_000 : 100)
            // The first span lets the work of the creation end.
            let samples = try (0..<2).map { _ in
                let end = ContinuousClock.now + span
                try eventually("the idle period ends", within: span * 2) { .now >= end }
                return try process.usage()
            }
            let percent = (samples[1].cpuSeconds - samples[0].cpuSeconds) / span.seconds * 100
            return (percent, samples[1].megabytes - before.megabytes)
        }

        /// Runs `wiber bench`, with `count` as the last of `arguments`, and returns its time.
        private func seconds(_ count: Int, _ arguments: [String], _ port: Int) throws -> Double {
            let command = try Command.wiber(
                ["bench"] + arguments + ["\(count)", "--server", "nats://127.0.0.1:\(port)"]
                    + ["--output", "json"],
                within: .seconds(600)
            )
            guard command.isSuccess else {
                throw UnexpectedReply(request: "bench", reply: command.output + command.errors)
            }
            let report = try JSON.decode(Report.self, from: Data(command.output.utf8))
            let result = try #require(report.results.last)
            #expect(result.messages == count)
            return result.seconds
        }
    }
}

extension ReferenceServer {
    /// Starts servers named n1, n2 and so on, and waits until their JetStream API answers.
    fileprivate static func jetStream(nodes count: Int, in folder: URL) throws -> [ReferenceServer]
    {
        let routePorts = try FreePorts.take(count)
        let routes = routePorts.map { "\"nats://127.0.0.1:\($0)\"" }.joined(separator: ", ")
        let servers = try routePorts.enumerated().map { index, port in
            let own = folder.appending(path: "reference-\(index + 1)")
            try FileManager.default.createDirectory(at: own, withIntermediateDirectories: true)
            var text = "server_name: n\(index + 1)\njetstream { store_dir: \"\(own.path)\" }\n"
            if count > 1 {
                text +=
                    "cluster { name: bench, listen: \"127.0.0.1:\(port)\", routes: [\(routes)] }"
            }
            return try ReferenceServer(in: own, configuration: text)
        }
        let settings = #"{"name":"READY","num_replicas":\#(count)}"#
        for server in servers {
            try obtain("JetStream on nats-server", within: .seconds(60)) {
                try JetStreamClient(port: server.port).perform("STREAM.CREATE.READY", settings)
            }
        }
        return servers
    }
}

extension ChildProcess {
    /// The CPU time that the process has used, and its resident memory.
    fileprivate func usage() throws -> (cpuSeconds: Double, megabytes: Double) {
        let path = "/proc/\(pid)/stat"
        let text = try String(contentsOfFile: path, encoding: .utf8)
        // proc(5) numbers the fields from 1, and the program's name in parentheses is field 2.
        let fields = text.split(separator: ")").last?.split(separator: " ") ?? []
        guard fields.count > 21, let user = Double(fields[11]), let system = Double(fields[12]),
            let pages = Double(fields[21])
        else { throw UnexpectedReply(request: path, reply: text) }
        let ticksPerSecond = Double(sysconf(Int32(_SC_CLK_TCK)))
        return ((user + system) / ticksPerSecond, pages * Double(getpagesize()) / 1e6)
    }
}
