import Foundation
import Testing

extension EndToEnd {
    @Suite("Failure: topics move under load while nodes are killed")
    struct MoveLoopTests {
        /// Two publishers keep a window full while the topic moves between five nodes, and every
        /// third time a node is killed; then every node must have what was acknowledged.
        @Test func `what is acknowledged is everywhere exactly once and in order`() throws {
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
            let holders = try cluster.nodes[0].topic(Load.topic).replicas.map(\.node)
            try eventually("who holds the topic no more has no files of it") {
                try cluster.nodes.filter { !holders.contains($0.id) }.allSatisfy { node in
                    let folder = cluster.folder.appending(path: "data/\(node.id)/topics")
                    let path = folder.path
                    return try FileManager.default.contentsOfDirectory(atPath: path).isEmpty
                }
            }
        }

        /// Asks for three other nodes; waits for the end of every second move only, so that moves
        /// take the place of moves.
        private func move(_ load: Load, _ round: Int) throws {
            let nodes = load.cluster.nodes.map(\.id).shuffled().prefix(3)
            let server = "nats://127.0.0.1:\(load.cluster.nodes[round % 5].port)"
            let begun = try Command.wiber(
                ["topic", "move", Load.topic] + nodes + ["--no-wait", "--server", server]
            )
            // The leader of meta may have been the one that was killed.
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
    /// Whether a topic is on its way to other nodes, as this node knows.
    func isMoving(_ topic: String) throws -> Bool {
        struct Report: Decodable { let movingTo: [String]? }
        let report: Report = try HTTP.json(Report.self, "/api/topics/\(topic)", port: httpPort)
        return report.movingTo != nil
    }
}
