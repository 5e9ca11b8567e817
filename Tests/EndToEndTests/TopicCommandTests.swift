import Foundation
import Testing

extension EndToEnd {
    @Suite("Topic commands")
    struct TopicCommandTests {
        private func wiber(_ words: String, at node: Node) throws -> Command {
            let server = ["--server", "nats://127.0.0.1:\(node.port)"]
            return try Command.wiber(words.split(separator: " ").map { String($0) } + server)
        }

        @Test func `a topic is created, changed and deleted, and bad requests say what to do`()
            throws
        {
            let cluster = try Cluster.started(nodes: 3)
            let created = try wiber("topic create orders --max-messages 100", at: cluster.nodes[1])
            #expect(
                created.output == "Created topic orders. It captures: orders, orders.>\n",
                "\(created.errors)"
            )
            let client = try cluster.nodes[0].client()
            for number in 1...20 {
                #expect(try client.request("PUB orders \(number)") == "OK \(number)")
            }
            let updated = try wiber("topic update orders --max-messages 5 -y", at: cluster.nodes[2])
            #expect(updated.isSuccess, "\(updated.errors)")
            try eventually("the limit takes effect") {
                try cluster.nodes.allSatisfy { try $0.topic("orders").messages == 5 }
            }
            let purged = try wiber("topic purge orders --keep 2 --yes", at: cluster.nodes[1])
            #expect(purged.isSuccess, "\(purged.errors)")
            try eventually("messages are gone on every node") {
                try cluster.nodes.allSatisfy { try $0.topic("orders").firstSequence == 19 }
            }
            for (words, text) in [
                ("topic purge orders", "add --yes"),
                ("topic purge orders --keep 1 --before 2 --yes", "not both"),
                ("topic create orders", "Topic orders already exists"),
                ("topic create o2 --subject orders.eu", "overlaps a subject of topic orders"),
                ("topic create o3 --replicas 5", "Cannot place 5 replicas"),
                ("topic create o4 --max-age 7", "Invalid max_age: expected a duration with a unit"),
                ("topic delete orders", "add --yes"),
                ("topic delete nothing --yes", "Topic 'nothing' does not exist"),
                ("topic move orders n1 n9", "Node 'n9' does not exist"),
                ("topic replicas orders 4", "replica count: use 1 to 3."),
                ("cluster drain n9", "Node 'n9' does not exist"),
            ] {
                let refused = try wiber(words, at: cluster.nodes[0])
                #expect(!refused.isSuccess && refused.errors.contains(text), "\(words): \(refused)")
            }
            let deleted = try wiber("topic delete orders --yes", at: cluster.nodes[2])
            #expect(deleted.output == "Deleted topic orders.\n", "\(deleted.errors)")
            try eventually("the name is free on every node") {
                try cluster.nodes.allSatisfy {
                    try $0.client().request("HISTORY orders").hasPrefix("ERR NO_TOPIC")
                }
            }
            #expect(try client.request("PUB orders again") == "OK 1")
        }

        @Test func `topic commands accept every valid character in a name`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            for words in [
                "topic create my-Topic_1", "topic update my-Topic_1 --max-messages 5 -y",
                "topic purge my-Topic_1 --yes", "topic delete my-Topic_1 --yes",
            ] {
                let done = try wiber(words, at: node)
                #expect(done.isSuccess, "\(words): \(done.errors)")
            }
        }

        @Test func `per-subject limits and removals delete messages durably`() throws {
            let cluster = try Cluster.started(nodes: 3)
            let words = "topic create settings --subject settings.> --max-per-subject 2 --rollup"
            let created = try wiber(words, at: cluster.nodes[1])
            #expect(created.isSuccess, "\(created.errors)")
            let client = try cluster.nodes[0].client()
            for number in 1...12 {
                let reply = try client.request("PUB settings.k\(number % 3) \(number)")
                #expect(reply == "OK \(number)")
            }
            func expect(_ sequences: [Int]) throws {
                for node in cluster.nodes {
                    let there = try node.client().history("settings", from: 1).messages
                    #expect(there.map(\.sequence) == sequences)
                }
            }
            try expect(Array(7...12))
            let removed = try wiber("topic remove settings 9 --yes", at: cluster.nodes[2])
            #expect(removed.output == "Deleted message 9 from settings.\n", "\(removed.errors)")
            let purge = "topic purge settings --subject settings.k1 --keep 1 --yes"
            let purged = try wiber(purge, at: cluster.nodes[1])
            #expect(purged.isSuccess, "\(purged.errors)")
            try expect([8, 10, 11, 12])
            for node in cluster.nodes { try node.kill() }
            try cluster.startAll()
            try expect([8, 10, 11, 12])
            #expect(try cluster.nodes[0].topic("settings").messages == 4)
            #expect(try wiber("topic removed settings", at: cluster.nodes[1]).output == "9\n")
            for (words, text) in [
                ("topic remove settings 9 --yes", "Message 9 is not in topic"),
                ("topic remove settings 8", "add --yes"),
                ("topic remove settings x --yes", "is invalid"),
                (
                    "topic purge settings --subject settings..k1 --yes",
                    "Invalid subject: use tokens"
                ),
                ("topic create s2 --max-per-subject 0", "max_per_subject"),
            ] {
                let refused = try wiber(words, at: cluster.nodes[0])
                #expect(!refused.isSuccess && refused.errors.contains(text), "\(words): \(refused)")
            }
        }

        @Test func `messages expire by TTL, unless a retention hold keeps them`() throws {
            let cluster = try Cluster.started(nodes: 3)
            let words = "topic create sessions --message-ttl --default-ttl 1h"
            let created = try wiber(words, at: cluster.nodes[1])
            #expect(created.isSuccess, "\(created.errors)")
            for (node, timeToLive) in [(0, "2"), (1, "never"), (2, "1s"), (0, "100h")] {
                let stored = try wiber(
                    "pub sessions.a text -H Nats-TTL:\(timeToLive)",
                    at: cluster.nodes[node]
                )
                #expect(stored.isSuccess, "\(stored)")
            }
            func expect(_ sequences: [Int], _ what: String) throws {
                try eventually(what) {
                    try cluster.nodes.allSatisfy { node in
                        let there = try node.client().history("sessions", from: 1).messages
                        return there.map(\.sequence) == sequences
                    }
                }
            }
            try expect([2, 4], "two messages expire")
            let kept = try wiber("topic update sessions --keep-from 4", at: cluster.nodes[0])
            #expect(kept.isSuccess, "\(kept.errors)")
            for (words, text) in [
                ("topic purge sessions --yes", "retention hold from sequence 4."),
                ("topic remove sessions 4 --yes", "retention hold from sequence 4."),
                ("pub sessions.a x -H Nats-TTL:soon", "invalid per-message TTL. Use whole seconds"),
                ("pub sessions.a x -H Nats-Expected-Last-Msg-Id:z", "wrong last msg ID"),
                ("topic create s2 --default-ttl 10ms", "must be at least 1s"),
                ("topic create s2 --keep-from 0", "keep_from"),
            ] {
                let refused = try wiber(words, at: cluster.nodes[0])
                #expect(!refused.isSuccess && refused.errors.contains(text), "\(words): \(refused)")
            }
            let short = try wiber("pub sessions.a text -H Nats-TTL:1s", at: cluster.nodes[2])
            #expect(short.isSuccess, "\(short.errors)")
            let purged = try wiber("topic purge sessions --before 4 --yes", at: cluster.nodes[1])
            #expect(purged.isSuccess, "\(purged.errors)")
            for node in cluster.nodes { try node.kill() }
            try cluster.startAll()
            try expect([4, 5], "the hold keeps the expired message")
            let lifted = try wiber(
                "topic update sessions --keep-from none -y",
                at: cluster.nodes[2]
            )
            #expect(lifted.isSuccess, "\(lifted.errors)")
            try expect([4], "the expired message is deleted")
        }

        @Test func `one message is read by sequence and by subject, at every node`() throws {
            let cluster = try Cluster.started(nodes: 4)
            let created = try wiber("topic create orders --subject orders.>", at: cluster.nodes[0])
            #expect(created.isSuccess, "\(created.errors)")
            let client = try cluster.nodes[0].client()
            for number in 1...6 {
                let reply = try client.request("PUB orders.k\(number % 2) text \(number)")
                #expect(reply == "OK \(number)")
            }
            let removed = try wiber("topic remove orders 6 --yes", at: cluster.nodes[1])
            #expect(removed.isSuccess, "\(removed.errors)")
            for node in cluster.nodes {
                let newest = try wiber("topic get orders --last orders.k0", at: node)
                let lines = newest.output.split(separator: "\n")
                #expect(newest.isSuccess && lines.count == 5, "\(newest)")
                #expect(lines.first == "sequence  4" && lines.last == "data      text 4")
                let fifth = try wiber("topic get orders 5 --output json", at: node)
                let json = fifth.output.replacing(/,"lamport":\d+/, with: "")
                #expect(
                    json != fifth.output && json.hasPrefix(#"{"sequence":5,"time":""#),
                    "\(fifth)"
                )
                #expect(json.hasSuffix(#","subject":"orders.k1","data":"text 5"}"# + "\n"))
                let next = try wiber("topic get orders --next orders.k1 --from 2", at: node)
                #expect(next.output.hasPrefix("sequence  3\n"), "\(next)")
                let since = "topic get orders --since 2020-02-29T00:00:00+01:00"
                let first = try wiber(since, at: node)
                #expect(first.output.hasPrefix("sequence  1\n"), "\(first)")
                #expect(try wiber("topic get orders --since 1d", at: node).output == first.output)
            }
            for (words, text) in [
                ("topic get orders 6", "Message 6 of topic orders has expired or was removed"),
                ("topic get orders 7", "Message 7 of topic orders does not exist yet"),
                ("topic get orders --last orders.k9", "no matching message on this subject"),
                ("topic get orders --last orders.*", "use one subject without wildcards"),
                ("topic get nothing 1", "Topic 'nothing' does not exist"),
                ("topic get orders", "exactly one of"),
                ("topic get orders 1 --from 2", "--from requires --next"),
                ("topic get orders --since yesterday", "Use an age such as 1h, or a time"),
                (
                    "topic get orders --since 2200-01-01T00:00:00Z",
                    "no message at or after 2200-01-01"
                ),
            ] {
                let refused = try wiber(words, at: cluster.nodes[0])
                #expect(!refused.isSuccess && refused.errors.contains(text), "\(words): \(refused)")
            }
            for (path, status) in [
                ("/6", 404), ("/7", 404), ("/x", 400), ("/18446744073709551616", 400), ("", 400),
                ("?last=orders.k1&next=a", 400), ("?next=orders.k1&from=-1", 400),
                ("?last=orders.k9", 404), ("?last=%00", 400), ("?last=%ff", 400),
                ("?last=%zz", 400), ("?last", 400),
                ("?last=a&last=b", 400), ("?first=a", 400), ("?next=orders.k1", 200),
                ("/18446744073709551615", 404), ("?last=orders%2Ek1", 200),
                ("?since=2020-01-01T00:00:00Z", 200), ("?since=2200-01-01T00:00:00Z", 404),
                ("?since=1", 400), ("?since=2020-01-01T00:00:00Z&from=1", 400),
            ] {
                let answers = try cluster.nodes.map { node in
                    try HTTP.get("/api/topics/orders/messages" + path, port: node.httpPort).status
                }
                #expect(answers.allSatisfy { $0 == status || $0 == 307 }, "\(path): \(answers)")
            }
        }

        @Test func `a node refuses publishes when free space is below disk_reserve`() throws {
            let cluster = try Cluster(nodes: 1, more: "disk_reserve: 100000GiB\n")
            let node = cluster.nodes[0]
            try node.start()
            try eventually("publishes are refused") {
                let reply = try node.client().request("PUB notes hello")
                return reply.hasPrefix(
                    "ERR DISK_FULL Node n1 has less than 107374182400000 bytes free"
                )
            }
        }

        @Test func `a drained node has no replicas, also after a restart`() throws {
            let cluster = try Cluster.started(nodes: 4)
            for name in ["a", "b", "c"] {
                let made = try wiber("topic create \(name)", at: cluster.nodes[0])
                #expect(made.isSuccess, "\(made.errors)")
                #expect(try cluster.nodes[0].client().request("PUB \(name) x") == "OK 1")
            }
            let drained = try wiber("cluster drain n2", at: cluster.nodes[0])
            #expect(
                drained.output.hasSuffix("Drained n2. It has no replicas and leads no topics.\n"),
                "\(drained)"
            )
            try cluster.nodes[1].kill()
            try cluster.nodes[1].startAndWait()
            for name in ["a", "b", "c"] {
                let replicas = try cluster.nodes[1].topic(name).replicas.map(\.node)
                #expect(replicas.count == 3 && !replicas.contains("n2"))
            }
        }
    }
}
