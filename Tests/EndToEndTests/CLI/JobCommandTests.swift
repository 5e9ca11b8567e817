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

        @Test func `an operator finds, retries and cancels jobs, and manages a key`() throws {
            try expect(
                "queue add mail --key subject:2 --attempts 1 --ack-wait 1h",
                prints: "wiber user add worker --preset worker:mail"
            )
            try expect("pub mail.acme.send x --id a", prints: "Stored job a in queue mail.")
            try cluster.succeed("wiber consumer next mail workers --nak --timeout 45s")
            try wait(for: "job info mail a --key acme --json", toPrint: #""state":"dead""#)
            try wait(for: "job ls mail --state dead", toPrint: "nak")
            try expect("job info mail a --key initech --json", prints: #""state":"unknown""#)
            try expect("job retry mail a --key acme", prints: "Job a is due now.")
            try cluster.succeed("wiber consumer next mail workers --timeout 45s")
            try wait(for: "job info mail a --key acme --json", toPrint: #""state":"done""#)

            try expect("pub mail.acme.send x --delay 1h --json", prints: #""job_id":"@d1""#)
            try expect("job cancel mail @d1 --key acme", prints: "Canceled job @d1.")
            try expect("pub mail.acme.send x --id a", prints: "no job was added")
            for (command, text) in [
                ("job cancel mail a --key acme", "already done"),
                ("job cancel mail b --key acme --json", #""code":"NOT_FOUND""#),
                ("job info mail a --key '*'", "(BAD_NAME)"), ("queue info none", "(NO_TOPIC)"),
                ("queue purge mail --key acme", "add --yes"),
                ("queue add mail", "Its key is subject:2, not none, and cannot be changed."),
            ] {
                try cluster.expectFailure("wiber " + command, saying: text)
            }

            try expect("queue key pause mail initech --json", prints: #""paused":true"#)
            try expect("consumer keys mail workers", prints: "initech")
            try wait(for: "export 2>&1", toPrint: "lacks the pauses")
            try expect("queue key limit mail initech --in-flight 5", prints: "in flight 5.")
            try expect("queue key resume mail initech --json", prints: #""paused":false"#)
            try cluster.succeed("wiber pub mail.initech.send x --count 2")
            try expect("job ls mail --limit 1", prints: "Continue with --from")
            try wait(for: "queue key info mail initech --json", toPrint: #""waiting":2"#)
            try wait(for: "queue ls --json", toPrint: #""waiting":2"#)
            try expect("queue purge mail --key initech --yes", prints: "Deleted 2 jobs")

            try wait(for: "topic ls", toPrint: "2 internal topics are hidden.")
            try expect("topic ls --kind dead", prints: "DEAD_mail")
            try expect("topic ls --json", prints: "DELAYED_mail")
            try wait(for: "consumer ls --kind push", toPrint: "no consumers of this kind")

            try expect(
                "queue add sms --key subject:2",
                prints: "wiber user add acme --preset tenant:sms"
            )
            try expect("queue info sms", prints: "5s..1h")
            try cluster.expectFailure("wiber pub sms.acme x --priority high", saying: "priorities")
            try cluster.succeed("wiber pub sms.acme x --id b --delay 1h")
            try wait(for: "job info sms b --key acme", toPrint: "delayed")
            try cluster.expectFailure("wiber pub sms.acme x --id b", saying: "sent with a delay")
            try cluster.succeed("wiber consumer pause sms workers")
            try expect("queue info sms", prints: "is paused")
            try wait(for: "topic purge sms --yes", toPrint: "duplicates")
            try expect("queue add fax --key subject:1", prints: "all jobs have the same key")
        }

        @Test func `a restore says that a queue is incomplete, and adding it completes it`() throws
        {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed("wiber queue add mail")
            try cluster.succeed("wiber backup mail --to saved")
            for option in ["--no-consumers", "--without delayed-messages"] {
                try cluster.succeed("wiber queue rm mail --yes")
                let output = try cluster.succeed("wiber restore saved \(option)")
                #expect(output.contains("Queue mail is incomplete"))
                try cluster.succeed("wiber queue add mail")
                try cluster.succeed("wiber schedule ls mail")
            }
        }
    }
}
