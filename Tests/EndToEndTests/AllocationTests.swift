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

        /// Each path, the load of `wiber bench` for it, and its bound in an optimized build.
        ///
        /// The consumers read the messages of the stored publishes.
        private static let paths: [(name: String, load: String, bound: Double)] = [
            ("core publish", "pub live --size 16", 0.5),
            ("core delivery", "pubsub live --size 16", 0.5),
            ("stored publish", "topic s.a --size 16 --window \(messages)", 0.5),
            ("ordered delivery", "ordered S", 0.5),
            ("pull delivery", "pull S --batch 5000", 0.5),
        ]

        @Test func `publishes, acknowledgements and deliveries stay within their bounds`() throws {
            let cluster = try Cluster(nodes: 1)
            let counter = try AllocationCounter(cluster.nodes[0], in: cluster)
            try cluster.startAll()
            try JetStreamClient(port: cluster.nodes[0].port).createStream(#""num_replicas":1"#)
            try #require(try counter.count() > 0, "the counter does not see the node's allocator")
            for path in Self.paths {
                // The first run grows the buffers and fills the caches.
                try run(path.load, messages: Self.messages / 10, on: cluster.nodes[0])
                let before = try counter.count()
                try run(path.load, messages: Self.messages, on: cluster.nodes[0])
                let perMessage = Double(try counter.count() - before) / Double(Self.messages)
                print("\(path.name): \(String(format: "%.3f", perMessage)) allocations per message")
                #expect(perMessage <= path.bound, "\(path.name)")
            }
            withExtendedLifetime(cluster) {}
        }

        private func run(_ load: String, messages: Int, on node: Node) throws {
            let line = "bench \(load) --messages \(messages) --server nats://127.0.0.1:\(node.port)"
            let command = try Command.wiber(line.components(separatedBy: " "))
            try #require(command.isSuccess, "\(line): \(command.errors)")
        }
    }
}
