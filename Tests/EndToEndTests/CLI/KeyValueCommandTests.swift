import Foundation
import Testing

extension EndToEnd {
    @Suite("wiber kv")
    struct KeyValueCommandTests {
        /// Returns some fields of each JSON object that a command prints, alone or in a list.
        private func fields(_ names: String..., of output: String) throws -> [String] {
            let lines = output.split(separator: "\n").joined(separator: ",")
            let list = lines.hasPrefix("[") ? lines : "[\(lines)]"
            let json = try JSONSerialization.jsonObject(with: Data(list.utf8))
            return try #require(json as? [[String: Any]]).map { object in
                names.map { "\(object[$0] ?? "-")" }.joined(separator: " ")
            }
        }

        @Test func `a topic limit that deletes keys needs a confirmation`() throws {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed("wiber kv add b; wiber topic edit KV_b --max-bytes none")
            let refused = try cluster.nodes[0].run("topic edit KV_b --max-bytes 1KiB")
            #expect(refused.errors.contains("add --yes"))
            try cluster.succeed("wiber topic edit KV_b --max-bytes 1KiB --yes")
            try cluster.succeed(
                "wiber topic add t --retention interest; wiber consumer add t c; wiber pub t.a x"
            )
            for (path, json) in [
                ("topics/KV_b", #"{"retention":{"max_messages":1}}"#),
                ("kv/b", #"{"ttl":"1h"}"#),
                ("topics/t/consumers/c", #"{"filter_subject":"t.b"}"#),
            ] {
                for (query, expected) in [("", "NEEDS_CONFIRMATION"), ("?confirm=true", "done")] {
                    let reply = try HTTP.send(
                        "PATCH /api/\(path)\(query)",
                        headers: ["Host: localhost"],
                        json: json,
                        port: cluster.nodes[0].httpPort
                    )
                    #expect(reply.text.contains(expected), "\(reply.text)")
                }
            }
        }

        @Test func `keys are created, reverted, deleted, purged and compacted`() throws {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed(
                """
                wiber kv add b --history 5
                wiber kv create b a one
                wiber kv update b a two 1
                wiber kv revert b a 1
                wiber kv del b a --yes
                printf '\\xff\\x00' | wiber kv put b x.y/z
                wiber kv get b x.y/z --raw | cmp - <(printf '\\xff\\x00')
                """
            )
            let history = try cluster.succeed("wiber kv history b a --json")
            #expect(
                try fields("revision", "operation", "data", of: history)
                    == ["1 put one", "2 put two", "3 put one", "4 delete "]
            )
            #expect(try cluster.succeed("wiber kv get b a --revision 2 --raw") == "two")
            #expect(
                try fields("key", "size", of: cluster.succeed("wiber kv ls b --json")) == [
                    "x.y/z 2"
                ]
            )
            #expect(try cluster.succeed("wiber kv ls b 'y.>' --names") == "")
            for (command, text) in [
                ("get b a", "(NO_KEY)"), ("get b a --revision 5", "no value with revision 5"),
                ("get c a --json", #""code":"NO_BUCKET""#), ("put c a v", "(NO_BUCKET)"),
                ("create b x.y/z v", "already exists"), ("update b a v 3", "(CONFLICT)"),
                ("put b 'a.*' v", "Invalid key"), ("purge b a", "add --yes"),
                ("del b x.y/z", "add --yes"), ("del b", "add --yes"), ("compact b", "add --yes"),
                ("edit b --history 2", "add --yes"), ("add b", "exists with other settings"),
            ] {
                try cluster.expectFailure("wiber kv " + command, saying: text)
            }

            let revisions = "wiber kv watch b --history --json --count 2 2>/dev/null"
            try cluster.succeed("wiber kv compact b --yes")
            #expect(try fields("revision", of: cluster.succeed(revisions)) == ["4", "5"])
            try cluster.succeed("wiber kv create b a again; wiber kv purge b a --yes")
            #expect(try fields("operation", of: cluster.succeed(revisions)) == ["put", "purge"])
            try cluster.succeed("wiber kv compact b --keep-markers none --yes")
            #expect(
                try fields("name", "messages", of: cluster.succeed("wiber kv ls --json")) == ["b 1"]
            )
            #expect(try cluster.succeed("wiber kv ls --json").contains(#""disk_bytes""#))
            #expect(try cluster.succeed("wiber kv ls").contains(" DISK "))
            #expect(try cluster.succeed("wiber kv info b").contains("Size on disk"))
            #expect(
                try cluster.succeed("wiber kv del b --yes >/dev/null; wiber kv ls --names") == ""
            )
        }

        @Test func `limits are changed one at a time, and explain their refusals`() throws {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed(
                "wiber kv add b --history 3 --max-value-size 300 --max-bucket-size 400"
            )
            let value = String(repeating: "v", count: 250)
            try cluster.succeed("wiber kv put b a \(value)")
            try cluster.expectFailure("wiber kv put b c \(value)\(value)", saying: "too large")
            try cluster.expectFailure("wiber kv put b c \(value)", saying: "(FULL)")
            let huge = "head -c 1M /dev/zero | wiber kv create b c"
            try cluster.expectFailure(huge, saying: "max_payload")
            let edited = try cluster.succeed(
                "wiber kv edit b --ttl 1m --max-bucket-size none -y --json"
            )
            #expect(
                try fields("history", "max_value_size", "ttl_ms", "max_bytes", of: edited)
                    == ["3 300 60000 -"]
            )
            try cluster.succeed("wiber kv put b c \(value); wiber kv create b brief v --ttl 1s")
            try eventually("the key expires") {
                try cluster.succeed("wiber kv ls b --names") == "a\nc\n"
            }
        }

        @Test func `a watch loses nothing when its node and the leader die`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.succeed("wiber kv add b --replicas 3; wiber kv put b old 0")
            let leader = try cluster.leader(of: "KV_b")
            let servers = "127.0.0.1:\(leader.port),\(cluster.servers)"
            let watch = try BackgroundCommand(
                ["kv", "watch", "b", "--updates", "--count", "3", "--json", "--server", servers]
            )
            try watch.wait(forNote: "Watching")
            try cluster.succeed("wiber kv put b a 1")
            try leader.kill()
            try cluster.succeed("wiber kv info b; wiber kv put b b 2; wiber kv del b a --yes")
            #expect(try watch.process.wait(within: .seconds(40)) == .code(0), "\(watch.errors)")
            #expect(
                try fields("key", "operation", of: watch.output) == ["a put", "b put", "a delete"]
            )
        }

        @Test func `the HTTP API pages keys, truncates values and checks revisions`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let long = "x" + String(repeating: "é", count: 150)
            try cluster.succeed("wiber kv add b; wiber kv put b a/b \(long); wiber kv put b c 1")
            func send(_ request: String, _ json: String = "") throws -> String {
                let port = cluster.nodes[0].httpPort
                let reply = try HTTP.send(
                    request,
                    headers: ["Host: localhost"],
                    json: json,
                    port: port
                )
                return "\(reply.status) \(reply.text)"
            }
            let page = try send("GET /api/kv/b?limit=1")
            #expect(page.contains(#""data":"\#(long.prefix(100))","#), "\(page)")
            #expect(page.contains(#""size":301"#) && page.hasSuffix(#""total":2}"#), "\(page)")
            #expect(try send("GET /api/kv/b/a%2Fb").contains(long))
            #expect(try send("GET /api/kv/b?offset=9").contains(#""keys":[]"#))
            for (request, json, start) in [
                ("POST /api/kv/b/c", #"{"data":"2","revision":1}"#, "409"),
                ("POST /api/kv/b/c", #"{"data":"2","revision":0}"#, "409"),
                (
                    "POST /api/kv/b/c", #"{"data_base64":"/w==","revision":2}"#,
                    #"200 {"revision":3}"#
                ),
                ("GET /api/kv/b/c", "", #"200 {"data_base64":"/w==""#),
                ("POST /api/kv/b/c", "{}", "400"), ("POST /api/kv/none/c", #"{"data":""}"#, "400"),
                ("DELETE /api/kv/b/c", "", #"200 {"revision":4}"#), ("GET /api/kv/b/c", "", "404"),
                ("GET /api/kv/b/c%20d%0D%0APING", "", "400"),
                ("GET /api/kv/b?limit=101", "", "400"),
                ("GET /api/kv/none", "", "404"), ("GET /api/objects/b", "", "404"),
            ] {
                let reply = try send(request, json)
                #expect(reply.hasPrefix(start), "\(request): \(reply)")
            }
        }
    }
}
