import Foundation
import Testing

extension EndToEnd {
    @Suite("How-to guides")
    struct HowToTests {
        private typealias Block = (language: String, text: String)

        /// Paths below `docs`.
        private static let pages = [
            "time",
            "concepts/copies",
            "how-to/consume-messages",
            "how-to/manage-topics",
            "how-to/publish-and-read",
            "how-to/run-jobs-in-any-language",
            "how-to/store-keys-and-values",
            "how-to/use-a-nats-client",
        ]

        /// For each page, how the blocks start that the test cannot run or compare.
        private static let skipped = [
            // The output consists of measurements.
            "time": ["wiber demo time", "wiber time"],
            // This needs other servers.
            "how-to/publish-and-read": ["export WIBER_"],
            // These wait for a move, and show a UUID. wibertests.apps.dead_queues runs them.
            "how-to/run-a-job-queue": ["wiber job ls sms-dead", "wiber queue move"],
            // These need the application port. wibertests.apps.guides runs them.
            "how-to/run-jobs-in-any-language": ["wiber queue add images", "for answer", "curl "],
        ]

        @Test(arguments: pages)
        func `the examples work as printed on a new cluster`(page: String) throws {
            try follow(page, on: try Cluster.started(nodes: 3))
        }

        @Test func `the job queue survives the death of its leader`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try follow("how-to/run-a-job-queue", on: cluster) {
                try cluster.leader(of: "jobs").kill()
            }
            #expect(cluster.nodes.count(where: \.isRunning) == 2)
        }

        /// Runs the `sh` and `python` blocks of a page in order, and `act` for a `console` block.
        ///
        /// A block must print the `text` block that follows it. Without one, it must succeed.
        private func follow(_ page: String, on cluster: Cluster, act: () throws -> Void = {}) throws
        {
            let file = Settings.projectRoot.appending(path: "docs/\(page).md")
            let blocks = Self.blocks(of: try String(contentsOf: file, encoding: .utf8))
            #expect(blocks.contains { $0.language == "sh" }, "\(page) has no commands")
            let skipped = Self.skipped[page] ?? []
            for (block, next) in zip(blocks, blocks.dropFirst() + [("", "")]) {
                if block.language == "console" { try act() }
                guard ["sh", "python"].contains(block.language) else { continue }
                if skipped.contains(where: block.text.hasPrefix) { continue }
                let showsOutput = next.language == "text"
                let command = try run(block, stopsAtErrors: !showsOutput, on: cluster)
                let isRight =
                    showsOutput
                    ? Self.withoutTimes(command.output) == Self.withoutTimes(next.text)
                    : command.isSuccess
                #expect(isRight, "\(page):\n\(block.text)\n\(command.output)\(command.errors)")
                if !isRight { break }
            }
        }

        private func run(_ block: Block, stopsAtErrors: Bool, on cluster: Cluster) throws -> Command
        {
            guard block.language == "python" else {
                return try cluster.shell((stopsAtErrors ? "set -eo pipefail\n" : "") + block.text)
            }
            var program = block.text
            for (index, node) in cluster.nodes.enumerated() {
                program = program.replacing(":\(9_101 + index)\"", with: ":\(node.port)\"")
            }
            return try cluster.python(program)
        }

        private static func blocks(of page: String) -> [Block] {
            page.matches(of: /(?s)```(\w+)\n(.*?)```/).map { (String($0.1), String($0.2)) }
        }

        private static func withoutTimes(_ text: String) -> String {
            text.replacing(/\d{4}-\d\d-\d\dT[\d:.]+Z/, with: "TIME")
                .replacing(/lamport +\d+/, with: "lamport TIME")
        }
    }
}
