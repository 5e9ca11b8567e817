import Foundation
import Testing

extension EndToEnd {
    @Suite("wiber delayed and wiber kv txn")
    struct DelayedCommandTests {
        private struct Waiting: Decodable, Equatable {
            let id: Int
            let due: String
            let data: String
        }

        @Test func `delayed messages are listed as JSON, and mistakes are explained`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let ack = try cluster.succeed("wiber pub jobs a --delay 2060-01-01T00:00:00Z --json")
            #expect(ack.contains(#""id":1"#) && ack.contains(#""topic":"jobs""#), "\(ack)")
            try cluster.succeed("wiber pub jobs b --delay 7d --id b")
            #expect(
                try cluster.succeed("wiber pub jobs b --delay 7d --id b")
                    == "Duplicate: already delayed for topic jobs with ID 2.\n"
            )
            let list = try cluster.succeed("wiber delayed ls jobs --limit 1 --json")
            #expect(
                try JSONDecoder().decode([Waiting].self, from: Data(list.utf8))
                    == [Waiting(id: 1, due: "2060-01-01T00:00:00.000000000Z", data: "a")]
            )
            #expect(try cluster.succeed("wiber delayed ls jobs --limit 1").contains("--from 2."))
            let port = cluster.nodes[0].httpPort
            let page = try HTTP.get("/api/topics/jobs/delayed?limit=1", port: port).text
            #expect(page.contains(#""next":2"#) && page.contains(#""total":2"#), "\(page)")
            #expect(try HTTP.get("/api/topics/none/delayed", port: port).status == 404)

            for (command, text) in [
                ("delayed cancel jobs 9", "(NO_MESSAGE)"), ("delayed ls none", "(NO_TOPIC)"),
                ("delayed reschedule jobs 9 1h --json", #""code":"NO_MESSAGE""#),
                ("pub no.topic a --delay 1h", "Nothing was published"),
            ] {
                try cluster.expectFailure("wiber " + command, saying: text)
            }
            for command in ["pub jobs a --delay soon", "pub jobs a --delay 1h --core"] {
                #expect(try cluster.shell("wiber " + command).exit == .code(64), "\(command)")
            }
        }

        @Test func `a transaction changes all keys or none`() throws {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed("wiber kv add b; wiber kv put b a old")
            #expect(
                try cluster.succeed("wiber kv txn b --update a@1=x=y --json")
                    == #"{"revisions":{"a":2}}"# + "\n"
            )
            for (options, text) in [
                ("--put c=1 --del a@1", "(CONFLICT)"), ("--put c=1 --create a=1", "already exists"),
                ("--put c=1 --del c", "only once"),
            ] {
                try cluster.expectFailure("wiber kv txn b " + options, saying: text)
            }
            for options in ["", "--put c", "--update c=1", "--del c@x"] {
                #expect(try cluster.shell("wiber kv txn b " + options).exit == .code(64))
            }
            #expect(
                try cluster.succeed("wiber kv ls b --names; wiber kv get b a --raw") == "a\nx=y"
            )
        }
    }
}
