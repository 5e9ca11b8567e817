import Foundation
import Testing

extension EndToEnd {
    @Suite("The command that searches messages")
    struct SearchCommandTests {
        private struct Match: Decodable { let sequence: Int }

        @Test func `a node without a replica searches around deleted messages`() throws {
            let cluster = try Cluster.started(
                nodes: 2,
                topics: "  - { name: orders, replicas: 1 }\n"
            )
            let node = cluster.others(than: try cluster.leader(of: "orders"))[0]
            let lines = (1...260).map { "Order \($0)\u{1B}\n" }.joined()
            try #require(node.wiber("pub", "orders", input: lines).isSuccess)
            try #require(node.run("topic rmm orders 250 --yes").isSuccess)
            func sequences(_ options: String) throws -> [Int] {
                let command = try node.run("topic search orders --json " + options)
                try #require(command.isSuccess, "\(command.output)\(command.errors)")
                return try command.output.split(separator: "\n").map {
                    try JSONDecoder().decode(Match.self, from: Data($0.utf8)).sequence
                }
            }

            let stored = (1...260).filter { $0 != 250 }
            #expect(try sequences("order --all") == stored)
            #expect(try sequences("order --all --newest-first") == stored.reversed())
            #expect(try sequences("25 --from 30 --to 251 --since 7d") == [125, 225, 251])
            #expect(try sequences("order --match-case") == [])

            let first = try node.wiber("topic", "search", "orders", "r 2", "--limit", "1")
            #expect(first.output.hasSuffix("  orders  Order 2\\x1b\n"), "\(first.output)")
            #expect(first.errors.contains("Continue with --from 3"))
            #expect(try node.run("topic search none x").errors.contains("does not exist"))
        }
    }
}
