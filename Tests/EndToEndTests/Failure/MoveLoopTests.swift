import Foundation
import Testing

extension EndToEnd {
    @Suite("Failure: topics move under load while nodes are killed")
    struct MoveLoopTests {
        /// Moves a topic among five nodes under load, and kills a node after every third move.
        @Test func `every node has each acknowledged message exactly once and in order`() throws {
            let cluster = try Cluster.started(nodes: 5)
            try Load.run("\(Settings.moves) moves", on: cluster) { load in
                for round in 0..<Settings.moves {
                    try load.waitForMore(100)
                    try move(load, round)
                    if round % 3 == 2 {
                        let victim = cluster.nodes[Int.random(in: 0..<5)]
                        try victim.kill()
                        try load.waitForMore(20)
                        try victim.startAndWait()
                    }
                }
                try eventually("the last move is over", within: .seconds(60)) {
                    try !cluster.nodes[0].isMoving(Load.topic)
                }
            }
            try eventually("former replicas delete their files") {
                // A node without a replica may still have a report from before the last move.
                let holders = try cluster.leader(of: Load.topic).topic(Load.topic).replicas.map(
                    \.node
                )
                return try cluster.nodes.filter { !holders.contains($0.id) }.allSatisfy { node in
                    let folder = cluster.folder.appending(path: "data/\(node.id)/topics")
                    let path = folder.path
                    return try FileManager.default.contentsOfDirectory(atPath: path).isEmpty
                }
            }
        }

        /// Moves the topic to three random nodes.
        ///
        /// Only every second move is awaited, so that some moves supersede others.
        private func move(_ load: Load, _ round: Int) throws {
            let nodes = load.cluster.nodes.map(\.id).shuffled().prefix(3)
            let server = "nats://127.0.0.1:\(load.cluster.nodes[round % 5].port)"
            let begun = try Command.wiber(
                ["topic", "move", Load.topic] + nodes + ["--no-wait", "--server", server]
            )
            // The outcome can be unknown if the killed node was the meta leader.
            let isLate = begun.errors.contains("may or may not take effect")
            #expect(begun.isSuccess || isLate, "\(begun.errors)")
            guard round % 2 == 0 else { return }
            try eventually("move \(round) is over", within: .seconds(60)) {
                try !load.cluster.nodes[round % 5].isMoving(Load.topic)
            }
        }
    }
}

extension Node {
    /// Whether this node reports that a topic is moving.
    func isMoving(_ topic: String) throws -> Bool {
        struct Report: Decodable { let movingTo: [String]? }
        let report: Report = try HTTP.json(Report.self, "/api/topics/\(topic)", port: httpPort)
        return report.movingTo != nil
    }
}
