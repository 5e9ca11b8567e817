import Foundation
import Testing

extension EndToEnd {
    @Suite("wiber job and wiber queue")
    struct JobCommandTests {
        private let cluster: Cluster

        init() throws { cluster = try Cluster.started(nodes: 1) }

        private func expect(_ command: String, prints text: String) throws {
            let output = try cluster.succeed("wiber " + command)
            #expect(output.contains(text), "\(command)\n\(output)")
        }

        private func wait(for command: String, toPrint text: String) throws {
            try eventually("`\(command)` printing \(text)") {
                let result = try cluster.shell("wiber " + command)
                return result.isSuccess && result.output.contains(text)
            }
        }

        @Test func `a new job is called delayed only if it is not due yet`() throws {
            try cluster.succeed("wiber queue add later --delay 1h")
            try expect("job add later x --id a", prints: "Delayed job a in queue later.")
            try expect(
                "job add later x --id b --delay 2020-01-01T00:00:00Z",
                prints: "Stored job b"
            )
            try expect("job add later x --id c --delay 5m", prints: "Delayed job c")
            try expect("job ls later --json", prints: #"{"jobs":[{"id":"b","state":"waiting""#)
        }

        @Test func `a file adds all of its jobs or none, and a job can be replaced`() throws {
            try cluster.succeed(
                #"""
                wiber queue add shop --key subject:2
                printf '{"id":"a","step":1}\n\n{"step":2}\n{"step":3}\n' > good.jsonl
                printf '{"step":1}\n\n{"step":2,"delay":"soon"}\n' > bad.jsonl
                """#
            )
            let add = "job add shop --key acme.com --workflow w"
            let refused = try cluster.shell("wiber \(add) --from bad.jsonl")
            #expect(!refused.isSuccess && refused.output.contains("Line 3: "), "\(refused.output)")
            try expect("\(add) --from good.jsonl", prints: "Added 3 jobs to queue shop.")
            try expect("\(add) --from - --json < good.jsonl", prints: #""added":0,"duplicates":3"#)
            try expect("\(add) x --step 4", prints: "Stored job")
            try expect("\(add) x --step 4", prints: "Duplicate")
            try expect("job info shop a --key acme.com --json", prints: #""state":"waiting""#)
            try expect("workflow skip shop w --key acme.com --job a", prints: "Skipped job a.")
            try expect("job wait shop a --key acme.com 2>&1", prints: "Job a was skipped")
            try expect("job add shop 1 --key k --replace r", prints: "Stored job r in")
            try expect("job add shop 2 --key k --replace r", prints: "Replaced job r in")
        }

        @Test func `an operator finds, retries and cancels jobs, and manages a key`() throws {
            try expect(
                "queue add mail --key subject:2 --attempts 1 --ack-wait 1h",
                prints: "wiber user add worker --preset worker:mail"
            )
            try expect("pub mail.acme.send x --id a", prints: "Stored job a in queue mail.")
            try cluster.succeed("wiber consumer next mail workers --release --timeout 45s")
            try cluster.succeed("wiber consumer next mail workers --nak --timeout 45s")
            try wait(for: "job info mail a --key acme --json", toPrint: #""state":"dead""#)
            try wait(for: "job ls mail --state dead", toPrint: "nak")
            try expect("job info mail a --key initech --json", prints: #""state":"unknown""#)
            try expect("job info mail a --key acme", prints: "Payload (1 byte)\n  x\n")
            try expect("job retry mail a --key acme", prints: "Job a is due now.")
            try cluster.succeed("wiber consumer next mail workers --timeout 45s")
            try wait(for: "job info mail a --key acme --json", toPrint: #""state":"done""#)
            try expect("job info mail a --key acme", prints: "its payload is deleted")

            let delayed = try cluster.succeed("wiber pub mail.acme.send x --delay 1h --json")
            let id = try #require(delayed.firstMatch(of: /"job_id":"(@\d+)"/)).1
            try expect("job cancel mail \(id) --key acme", prints: "Canceled job \(id).")
            try expect("pub mail.acme.send x --id a", prints: "no job was added")
            for (command, text) in [
                ("job cancel mail a --key acme", "already done"),
                ("job cancel mail b --key acme --json", #""code":"NOT_FOUND""#),
                ("job info mail a --key '*'", "(BAD_NAME)"), ("queue info none", "(NO_TOPIC)"),
                ("queue purge mail --key acme", "add --yes"),
                ("job cancel mail --key acme", "add --yes"),
                ("job add mail x", "Give the job's key"),
                ("job reschedule mail a 1h --key acme", "it is done"),
                ("job add mail x --key acme --subject mail.initech", "differs from the given key"),
                ("delayed ls mail", "wiber job ls mail --state delayed"),
                ("queue pause none", "wiber queue ls"),
                ("queue add mail", "Its key is subject:2, not none, and cannot be changed."),
            ] {
                try cluster.expectFailure("wiber " + command, saying: text)
            }

            try expect("queue key pause mail initech --json", prints: #""paused":true"#)
            try expect("consumer keys mail workers", prints: "initech")
            try expect("queue keys mail", prints: "initech")
            try wait(for: "export 2>&1", toPrint: "lacks the pauses")
            try expect("queue key limit mail initech --in-flight 5", prints: "in flight 5,")
            try expect("queue key limit mail initech --weight 3", prints: "in flight 5, weight 3.")
            try expect("queue key resume mail initech --json", prints: #""paused":false"#)
            try cluster.succeed("wiber pub mail.initech.send x --count 2")
            try expect("job ls mail --limit 1", prints: "Continue with --from")
            try wait(for: "queue key info mail initech --json", toPrint: #""waiting":2"#)
            try wait(for: "queue ls --json", toPrint: #""waiting":2"#)
            try expect("queue ls --json", prints: #""disk_bytes":"#)
            try expect("queue purge mail --key initech --yes", prints: "Deleted 2 jobs")

            try changeManyJobs()
            try wait(for: "consumer ls --kind push", toPrint: "no consumers of this kind")
            try manageQueue()
        }

        private func manageQueue() throws {
            try expect(
                "queue add sms --key subject:2",
                prints: "wiber user add acme --preset tenant:sms"
            )
            try expect("queue info sms", prints: "5s..1h")
            try cluster.expectFailure("wiber pub sms.acme x --priority high", saying: "priorities")
            try cluster.succeed("wiber pub sms.acme x --id b --delay 1h")
            try wait(for: "job info sms b --key acme", toPrint: "delayed")
            try expect("pub sms.acme x --id b", prints: "no job was added")
            try expect("queue pause sms", prints: "Paused queue sms until it is resumed.")
            try expect("queue info sms", prints: "The queue is paused")
            try expect("queue info sms", prints: "`wiber queue resume sms`")
            try expect("queue info sms", prints: "Size on disk")
            try expect("queue info sms --json", prints: #""paused":true,"bytes":"#)
            try expect("queue ls", prints: "PAUSED")
            try expect("job ls sms --state delayed", prints: "The queue is paused.")
            try expect("queue workers sms", prints: "knows of no worker")
            try expect("queue keys sms", prints: "only delayed or dead jobs are omitted")
            try expect("queue resume sms", prints: "Resumed queue sms.")
            try cluster.succeed("wiber consumer pause sms workers")
            try expect("queue keys sms", prints: "The queue is paused.")
            try wait(for: "topic purge sms --yes", toPrint: "duplicates")
            try expect("queue add fax --key subject:1", prints: "all jobs have the same key")
        }

        /// Needs the empty queue `mail`, whose jobs get one attempt.
        private func changeManyJobs() throws {
            try expect(
                "job add mail private --key acme --id p",
                prints: "Stored job p in queue mail."
            )
            try cluster.succeed("wiber consumer next mail workers --nak --timeout 45s")
            try wait(for: "job info mail p --key acme", toPrint: "dead")
            try expect("consumer redrive mail workers", prints: "Retried 1 dead job in queue mail.")
            try expect("job reschedule mail p 2h --key acme", prints: "Job p is due at ")
            try expect("job info mail p --key acme --json", prints: #""data":"private""#)

            try cluster.succeed("printf 'a\\nb\\n' | wiber job add mail --key hooli --delay 1h")
            try expect("job retry mail --key hooli", prints: "Retried 0 jobs of key hooli")
            try expect(
                "job retry mail --state delayed --key hooli",
                prints: "Retried 2 delayed jobs"
            )
            try expect("job cancel mail --state waiting --yes --json", prints: #""changed":2"#)
            try cluster.expectFailure(
                "wiber job erase mail p --key acne",
                saying: "No job was deleted, because queue mail knows no job 'p' with the key acne."
            )
            try expect("job info mail p --key acme", prints: "(in 2h)")
            try expect("job erase mail p --key acme", prints: "Job p is deleted.")
            try expect("job cancel mail --key acme --yes", prints: "Canceled 0 jobs of key acme")
            try cluster.succeed("wiber job add mail x --key acme --id stale --expires 1ms")
            try wait(for: "job info mail stale --key acme", toPrint: "expired")
            try expect("job cancel mail stale --key acme", prints: "stale")
        }

        @Test func `a restore says that a queue is incomplete, and adding it completes it`() throws
        {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed("wiber queue add mail")
            try cluster.succeed("wiber backup mail --to saved")
            try cluster.succeed("wiber queue rm mail --yes")
            let output = try cluster.succeed("wiber restore saved --no-consumers")
            #expect(output.contains("Queue mail is incomplete"))
            try cluster.succeed("wiber queue add mail")
            try cluster.succeed("wiber schedule ls mail")

            try cluster.succeed("wiber queue add sms --key subject:2 --dedup-window 5m")
            try cluster.succeed("wiber job add sms x --key acme --id a")
            try cluster.succeed("wiber backup sms --to keyed")
            let copied = try cluster.succeed(
                "wiber restore keyed --topic sms --as old --no-subjects --no-consumers"
            )
            #expect(copied.contains("schedules of queue old are paused, and keep their old"))
            for command in ["queue keys old", "queue add old", "job add old x --key acme"] {
                try cluster.expectFailure("wiber " + command, saying: "wiber topic activate")
            }
            try cluster.succeed("wiber topic activate old --yes")
            try cluster.expectFailure("wiber job add old x --key acme", saying: "has no subjects")
            try cluster.expectFailure(
                "wiber queue add old --dedup-window 1m",
                saying: "other settings"
            )
            #expect(try cluster.succeed("wiber queue add old --attempts 3").contains("--key acme"))
            try cluster.succeed("wiber job add old y --key acme")
            let jobs = try cluster.succeed(
                "wiber consumer next old workers --count 2 --timeout 45s"
            )
            #expect(jobs.contains("sms.acme") && jobs.contains("old.acme"), "\(jobs)")
        }
    }
}
