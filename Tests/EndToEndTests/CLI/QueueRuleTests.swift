import Foundation
import Testing

extension EndToEnd {
    @Suite("The rules of a queue, through every interface")
    struct QueueRuleTests {
        /// Commands that give the queue `q` other subjects, or else no delay.
        private func edits(_ cluster: Cluster, ofSubjects: Bool) -> [String] {
            let (option, queue, topic, entry, stream) =
                ofSubjects
                ? (
                    "--subjects 'x.>'", #"{"subjects":["x.>"]}"#, #"{"subjects":["x.>"]}"#,
                    "delay: 1h, subjects: [x.>]", #"s/"subjects":\[[^]]*\]/"subjects":["x.>"]/"#
                )
                : (
                    "--delay none", #"{"delay":"none"}"#, #"{"queue":{"delay":"none"}}"#,
                    "delay: none", #"s/queue.delay":"1h"/queue.delay":"none"/"#
                )
            let patch = "curl -sS --fail-with-body -X PATCH -H 'Content-Type: application/json'"
            let api = "http://127.0.0.1:\(cluster.nodes[0].httpPort)/api"
            let file = "queues: [{name: q, key: subject:2, ordered: true, \(entry)}]"
            let apply = "echo '\(file)' >q.yaml; wiber apply -f q.yaml --shrink"
            let config =
                "import json; print(json.dumps(json.loads(input())['config'], separators=',:'))"
            return [
                "wiber queue edit q \(option)", "\(patch) \(api)/queues/q -d '\(queue)'",
                "\(patch) \(api)/topics/q -d '\(topic)'", apply, apply + " --dry-run",
                """
                new=$(wiber req -r '$JS.API.STREAM.INFO.q' '' | python3 -c "\(config)" | sed '\(stream)')
                wiber req -r '$JS.API.STREAM.UPDATE.q' "$new" | tee reply; ! grep -q err_code reply
                """,
            ] + (ofSubjects ? ["wiber topic edit q \(option)"] : [])
        }

        @Test(arguments: [true, false])
        func `a harmful edit is refused, and changes nothing`(ofSubjects: Bool) throws {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed(
                """
                wiber queue add q --key subject:2 --ordered --delay 1h
                wiber schedule add q tick --cron @yearly --subject q.acme.tick
                wiber job add q first --key acme
                """
            )
            let before = try cluster.succeed("wiber export")
            for edit in edits(cluster, ofSubjects: ofSubjects) {
                let reason = ofSubjects ? "schedule tick adds jobs" : "would overtake"
                try cluster.expectFailure("{ \(edit)\n} || exit 1", saying: reason)
            }
            #expect(try cluster.succeed("wiber export") == before)
        }

        @Test func `one file can move a queue and its schedule to other subjects`() throws {
            let cluster = try Cluster.started(nodes: 1)
            for start in ["a", "b"] {
                let schedule = #"{name: tick, cron: "@yearly", subject: \#(start).tick}"#
                let file = "queues: [{name: q, subjects: [\(start).>], schedules: [\(schedule)]}]"
                try cluster.succeed("echo '\(file)' >q.yaml; wiber apply -f q.yaml --shrink")
            }
            let text = try cluster.succeed("wiber export")
            #expect(text.contains("b.tick") && !text.contains("a.tick"), "\(text)")
        }
    }
}
