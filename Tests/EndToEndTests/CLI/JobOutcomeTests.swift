import Foundation
import Testing

extension EndToEnd {
    @Suite("wiber job info and wiber job wait")
    struct JobOutcomeTests {
        @Test func `each outcome has its exit status, and a payload keeps its bytes`() throws {
            let cluster = try Cluster.started(nodes: 1)
            try Data((0...255).map { $0 }).write(to: cluster.folder.appending(path: "bytes"))
            try cluster.succeed(
                """
                wiber queue add mail --attempts 1 --ack-wait 1h
                wiber job add mail --file bytes --id dead
                wiber consumer next mail workers --nak --timeout 45s > /dev/null
                wiber job info mail dead --raw | cmp - bytes
                wiber job add mail x --id canceled
                wiber job cancel mail canceled
                wiber job add mail x --id late
                """
            )
            for (job, status) in [
                ("dead", 2), ("canceled", 3), ("late --timeout 1ms", 4), ("x", 5),
            ] {
                let wait = try cluster.nodes[0].run("job wait mail \(job)")
                #expect(wait.exit == .code(Int32(status)) && wait.output.isEmpty, "\(wait)")
                #expect(!wait.errors.isEmpty)
            }
            let json = try cluster.nodes[0].run("job wait mail dead --json")
            #expect(json.exit == .code(2) && json.output.contains(#""state":"dead""#), "\(json)")
            try cluster.expectFailure("wiber job wait mial x", saying: "wiber queue ls")
            try cluster.expectFailure("wiber job info mail canceled --raw", saying: "is deleted")
            try cluster.expectFailure("wiber job info mail x --raw", saying: "knows no job")
        }

        @Test func `a result is exact, or the exit status says that it is missing`() throws {
            let cluster = try Cluster.started(nodes: 1)
            try Data((0...255).map { $0 }).write(to: cluster.folder.appending(path: "bytes"))
            try cluster.succeed(
                """
                wiber queue add mail
                wiber job add mail 'cat bytes' --id image
                wiber job add mail 'seq 3' --id text
                wiber job add mail 'head -c 2000000 /dev/zero' --id large
                wiber work mail -- sh > /dev/null 2>&1 &
                wiber job wait mail image --timeout 45s > image || true
                wiber job wait mail text --timeout 45s --raw > text || true
                wiber job wait mail large --timeout 45s || true
                kill $! && wait $!
                cmp image bytes && seq 3 | cmp - text
                """
            )
            let wait = try cluster.nodes[0].run("job wait mail large")
            #expect(wait.exit == .code(6) && wait.output.isEmpty, "\(wait)")
        }

        @Test func `a wait outlives its node, which also leads the queue`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.succeed("wiber queue add mail --ack-wait 1h; wiber job add mail x --id a")
            let leader = try cluster.leader(of: "mail")
            let wait = try leader.begin("job", "wait", "mail", "a")
            try eventually("the command's request") {
                let connections = try HTTP.get("/connz", port: leader.httpPort).text
                return connections.contains(/"in_msgs": ?[1-9][^}]*"wiber job wait"/)
            }
            try leader.kill()

            let worker = try NATSConnection(port: cluster.others(than: leader)[0].port)
            let receipt = try obtain("the job") {
                let pull = #"{"expires":1000000000,"wiber_id":"p"}"#
                let inbox = try worker.ask("$JS.API.CONSUMER.MSG.NEXT.mail.workers", pull)
                // A pull that went to the dead leader gets no response.
                return try worker.next(inbox, within: .seconds(3)).reply
            }
            try eventually("the answer") {
                try worker.next(worker.ask(receipt, "+ACK {\"result\":{\"pages\":\n3}}")).payload
                    .contains("applied")
            }
            #expect(try wait.process.wait(within: .seconds(60)) == .code(0), "\(wait.errors)")
            #expect(wait.output == "{\"pages\": 3}\n")
        }
    }
}
