import Foundation
import Testing

extension EndToEnd {
    @Suite("wiber schedule")
    struct ScheduleCommandTests {
        @Test func `schedules are listed, exported and applied, and those of NATS warn`() throws {
            let cluster = try Cluster.started(nodes: 1)
            try cluster.succeed("wiber queue add mail")
            try cluster.succeed(
                "wiber schedule add mail nightly --cron @yearly --zone Asia/Tokyo --subject mail.a"
            )
            #expect(try cluster.succeed("wiber schedule ls mail").contains("-12-31T15:00:00Z"))
            let page = try HTTP.get("/api/queues/mail", port: cluster.nodes[0].httpPort)
            #expect(page.text.contains(#""delayed":0"#))

            try cluster.expectFailure(
                "wiber queue edit mail --subjects other.a",
                saying: "schedule nightly adds jobs on mail.a"
            )
            let unnamed = try cluster.shell("wiber queue add jobs --sqs --fifo")
            #expect(!unnamed.isSuccess && unnamed.output.contains("ends with .fifo"))

            func apply(_ edit: String) -> String {
                "wiber export | sed \(edit) | wiber apply -f - --prune"
            }
            #expect(try cluster.succeed(apply("s/a/a/")).contains("No changes."))
            try cluster.expectFailure(apply("s/yearly/often/"), saying: "Nothing was changed")
            #expect(try cluster.succeed(apply("s/Tokyo/Seoul/")).contains("-> Asia/Seoul"))
            #expect(try cluster.succeed(apply("s/nightly/annual/")).contains("Made 2 changes."))
            try cluster.expectFailure("wiber schedule rm mail nightly", saying: "has no schedule")

            #expect(try cluster.succeed("wiber schedule info mail annual").contains("no record"))
            #expect(try cluster.succeed("wiber schedule run mail annual").contains("@annual-now"))
            #expect(try cluster.succeed("wiber schedule ls mail").contains("waiting"))
            #expect(try cluster.succeed("wiber job ls mail --state done").contains("--history"))
            try cluster.succeed("wiber queue edit mail --history 5")
            #expect(try cluster.succeed(apply("s/a/a/")).contains("No changes."))
            try cluster.succeed("wiber job cancel mail --state waiting --yes")
            for command in ["schedule info mail annual", "job ls mail --state canceled"] {
                let output: String = try cluster.succeed("wiber \(command)")
                #expect(output.contains("@annual-now") && output.contains("canceled"))
            }

            try cluster.succeed("wiber topic add cron --schedules")
            for command in [
                "wiber pub cron.a x -H Nats-Schedule:@daily -H Nats-Schedule-Target:cron.b",
                "wiber topic edit cron --max-age 1h --yes",
            ] {
                #expect(try cluster.succeed(command).contains("`wiber schedule add`"))
            }
        }
    }
}
