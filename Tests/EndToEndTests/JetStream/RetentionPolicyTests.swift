import Foundation
import Testing

extension EndToEnd {
    @Suite("JetStream: work-queue and interest retention")
    struct RetentionPolicyTests {
        @discardableResult
        private func succeed(_ line: String, on node: Node) throws -> String {
            let command = try node.run(line)
            try #require(command.isSuccess, "\(line): \(command)")
            return command.output
        }

        @Test func `workers empty a queue and lose no job, although its leader is killed`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try succeed("topic add S --subjects s.> --retention work-queue", on: cluster.nodes[0])
            let leader = try cluster.streamLeader()
            let others = cluster.others(than: leader)
            func start(_ role: String, _ argument: String, on node: Node) throws -> ClientProgram {
                try ClientProgram(.python, role, argument, [node], in: cluster.folder)
            }
            let workers = try others.map { try start("pull", "C", on: $0) }
            let publisher = try start("publish", "200", on: others[0])
            try workers[0].wait(for: "some jobs") { $0.confirmations.count >= 10 }
            try leader.kill()
            try publisher.finish()

            let client = try JetStreamClient(others[1])
            try eventually("every job is done", within: .seconds(40)) {
                for worker in workers { try worker.readOutput() }
                return try client.stream().state.messages == 0
                    && Set(workers.flatMap(\.messages)) == Set(publisher.messages)
            }
            #expect(try client.stream().state.firstSeq == 201)
            #expect(workers.allSatisfy { $0.redeliveredAfterConfirmation.isEmpty })
            #expect(try succeed("topic info S", on: others[0]).contains("work-queue"))
        }

        @Test func `a restore that would delete the messages changes the policy to limits`() throws
        {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            let backup = cluster.folder.appending(path: "backup").path
            for (topic, policy) in [("events", "interest"), ("jobs", "work-queue")] {
                try succeed("topic add \(topic) --retention \(policy)", on: node)
                try succeed("consumer add \(topic) C", on: node)
                try succeed("pub \(topic) x", on: node)
            }
            try succeed("backup --all --to \(backup)", on: node)
            for (topic, option) in [("events", "--no-consumers"), ("jobs", "--keep-all")] {
                let copy = "--as \(topic)2 --no-subjects"
                try succeed("restore \(backup) --topic \(topic) \(copy) \(option)", on: node)
                try succeed("topic activate \(topic)2 --yes", on: node)
                let json = try succeed("topic info \(topic)2 --json", on: node)
                let info = try JSONSerialization.jsonObject(with: Data(json.utf8)) as? [String: Any]
                #expect(info?["messages"] as? Int == 1)
                #expect((info?["retention"] as? [String: Any])?["policy"] as? String == "limits")
            }
            let edit = "topic edit events2 --retention interest"
            #expect(try node.run(edit).errors.contains("add --yes"))
            try succeed(edit + " --yes", on: node)
        }
    }
}
