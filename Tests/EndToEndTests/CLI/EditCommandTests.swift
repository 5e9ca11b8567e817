import Foundation
import Testing

extension EndToEnd {
    @Suite("Edits by commands and routes")
    struct EditCommandTests {
        @Test func `an edit asks first only if it can delete data`() throws {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed("wiber topic add t; wiber queue add q; wiber kv add b --history 5")
            for words in [
                "topic edit t --max-age 1h", "topic edit t --max-per-subject 1",
                "queue edit q --dead-max-age 1h", "queue edit q --expire-after 1h",
                "kv edit b --history 2", "kv edit b --ttl 1h",
            ] {
                try cluster.expectFailure("wiber \(words)", saying: "add --yes")
                try cluster.succeed("wiber \(words) --yes")
            }
            for words in [
                "topic edit t --max-age 2h", "topic edit t --quota-messages 1",
                "queue edit q --dead-max-age none", "kv edit b --max-bucket-size 1MiB",
            ] {
                try cluster.succeed("wiber \(words)")
            }
        }

        @Test func `simultaneous edits of a consumer, a bucket or a schedule all stay`() throws {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed(
                """
                wiber topic add t; wiber consumer add t c; wiber kv add b; wiber queue add q
                wiber schedule add q s --cron @yearly --subject q.a
                """
            )
            let base = "http://127.0.0.1:\(cluster.nodes[0].httpPort)/api/"
            let edits = try cluster.python(
                """
                import json
                from concurrent.futures import ThreadPoolExecutor
                from urllib.request import Request, urlopen

                def patch(path, body):
                    headers = {"Content-Type": "application/json"}
                    data = json.dumps(body).encode()
                    urlopen(Request("\(base)" + path, data, headers, method="PATCH"))

                for n in range(2, 12):
                    for path, source, changes in [
                        ("topics/t/consumers/c", "topics/t/consumers/c",
                         {"description": f"d{n}", "max_deliver": n}),
                        ("kv/b", "kv/b", {"description": f"d{n}", "history": n}),
                        ("queues/q/schedules/s", "queues/q/schedules",
                         {"payload": f"p{n}", "subject": f"q.s{n}"}),
                    ]:
                        with ThreadPoolExecutor() as pool:
                            list(pool.map(lambda key: patch(path, {key: changes[key]}), changes))
                        text = json.dumps(json.load(urlopen("\(base)" + source)))
                        for key, value in changes.items():
                            assert json.dumps({key: value})[1:-1] in text, (key, value, text)
                """
            )
            #expect(edits.isSuccess, "\(edits)")
        }
    }
}
