import Foundation
import Testing

extension EndToEnd {
    @Suite("JetStream: dead letters")
    struct DeadLetterTests {
        @Test func `dead letters survive a missing topic and a failover, and come back`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.createReplicatedStream()
            let leader = try cluster.streamLeader()
            let node = cluster.others(than: leader)[0]
            func succeed(_ line: String) throws -> Command {
                let command = try node.run(line)
                try #require(command.isSuccess, "\(line): \(command)")
                return command
            }
            _ = try succeed("consumer add S C --max-deliver 2 --ack-wait 1h")
            #expect(try node.run("consumer redrive S C").errors.contains("no dead-letter topic"))
            let edited = try succeed("consumer edit S C --dead-letters D")
            #expect(edited.errors.contains("Topic 'D' does not exist"), "\(edited)")

            let script = try PythonScript("wibertests.jetstream.dead_letters", on: cluster)
            func wait(for word: String) throws {
                try eventually("the client reports \(word)", within: .seconds(60)) {
                    script.output.contains(word) || !script.process.isRunning
                }
                try #require(script.output.contains(word), "\(script.errors)")
            }
            try wait(for: "blocked")
            let info = try succeed("consumer info S C").output
            #expect(info.contains("2 messages wait for the dead-letter topic"), "\(info)")
            try leader.kill()
            try leader.startAndWait()
            _ = try succeed("topic add D")
            try wait(for: "copied")

            let path = "/api/topics/S/consumers/C/redrive"
            #expect(
                try HTTP.post(#"{"subject":"a..b"}"#, to: path, port: node.httpPort).status == 400
            )
            let response = try HTTP.post(#"{"subject":"s.b"}"#, to: path, port: node.httpPort)
            #expect(response.text.contains(#""redriven":1"#), "\(response.text)")
            let rest = try succeed("consumer redrive S C").output
            #expect(rest == "Sent 1 dead letter from D back to consumer C of topic S.\n")
            #expect(try succeed("consumer redrive S C").output.contains("has no dead letters"))
            #expect(try script.process.wait(within: .seconds(60)) == .code(0), "\(script.errors)")
        }
    }
}
