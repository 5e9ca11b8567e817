import Foundation
import Testing

extension EndToEnd {
    /// Bounds the heap allocations that a node makes for each message, on all of its threads.
    ///
    /// Messages are small and arrive in large bursts, so that the allocations of a turn or a chunk
    /// are spread over hundreds of messages, however busy the machine is.
    @Suite("Allocations per message")
    struct AllocationTests {
        private static let messages = 50_000
        private static let withIDs = "topic s --subjects 100 --ids --size 16 --window \(messages)"
        /// The bound for a publish with an ID, whose digest needs one allocation in Swift Crypto.
        private static let boundWithID = 1.5

        /// Each path, the load of `wiber bench` for it, and its bound in an optimized build.
        ///
        /// The consumers read the messages of the stored publishes.
        private static let paths: [(name: String, load: String, bound: Double)] = [
            ("core publish", "pub live --size 16", 0.5),
            ("core delivery", "pubsub live --size 16", 0.5),
            ("stored publish", "topic s.a --size 16 --window \(messages)", 0.5),
            ("stored publish with an ID", withIDs, boundWithID),
            ("ordered delivery", "ordered S", 0.5),
            ("pull delivery", "pull S --batch 5000", 0.5),
        ]

        @Test func `publishes, acknowledgements and deliveries stay within their bounds`() throws {
            let cluster = try Cluster(nodes: 1)
            let counter = try AllocationCounter(cluster.nodes[0], in: cluster)
            try cluster.startAll()
            try JetStreamClient(port: cluster.nodes[0].port).createStream(#""num_replicas":1"#)
            for path in Self.paths {
                let counts = try allocations([counter], for: path.load, on: cluster.nodes[0])
                print("\(path.name): \(counts) allocations per message")
                #expect(counts[0] <= path.bound, "\(path.name)")
            }
            withExtendedLifetime(cluster) {}
        }

        @Test func `permissions add no allocations to a publish`() throws {
            let cluster = try Cluster(nodes: 1, topics: "  - { name: S, subjects: [s.>] }\n")
            try cluster.configure(
                """
                authorization:
                  users:
                    - user: app
                      token: token-of-the-app
                      permissions: { publish: { allow: s.*, deny: s.secret }, subscribe: _INBOX.> }
                """
            )
            let counter = try AllocationCounter(cluster.nodes[0], in: cluster)
            try cluster.startAll()
            let load = Self.withIDs + " --token token-of-the-app"
            let counts = try allocations([counter], for: load, on: cluster.nodes[0])
            print("restricted user: \(counts) allocations per message")
            #expect(counts[0] <= Self.boundWithID)
            withExtendedLifetime(cluster) {}
        }

        @Test func `a publish through a follower stays within the bound on every node`() throws {
            let cluster = try Cluster(nodes: 3)
            let counters = try cluster.nodes.map { try AllocationCounter($0, in: cluster) }
            try cluster.startAll()
            try cluster.createReplicatedStream()
            let follower = cluster.others(than: try cluster.streamLeader())[0]
            let counts = try allocations(counters, for: Self.withIDs, on: follower)
            print("through a follower: \(counts) allocations per message")
            #expect(counts.allSatisfy { $0 <= Self.boundWithID })
            withExtendedLifetime(cluster) {}
        }

        /// Runs a load, and returns each counter's allocations per message.
        private func allocations(
            _ counters: [AllocationCounter],
            for load: String,
            on node: Node
        ) throws -> [Double] {
            // The first run grows the buffers and fills the caches.
            try run(load, messages: Self.messages / 10, on: node)
            let before = try counters.map { try $0.count() }
            try #require(!before.contains(0), "the counter does not see the node's allocator")
            try run(load, messages: Self.messages, on: node)
            return try zip(counters, before).map {
                Double(try $0.count() - $1) / Double(Self.messages)
            }
        }

        private func run(_ load: String, messages: Int, on node: Node) throws {
            let line = "bench \(load) --messages \(messages) --server nats://127.0.0.1:\(node.port)"
            let command = try Command.wiber(line.components(separatedBy: " "))
            try #require(command.isSuccess, "\(line): \(command.errors)")
        }
    }
}
