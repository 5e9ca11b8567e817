import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("The steps of a workflow")
struct WorkflowTests {
    typealias Job = Shop.Job

    @Test(arguments: [[:], ["ordered": "true"], ["ids": "uuid"]])
    func `a job is blocked until the lower steps are done`(settings: [String: String]) throws {
        let shop = Shop(nodes: 3, settings)
        #expect(shop.add(Shop.order.reversed() + [Shop.notice]).number(of: "count") == 5)
        let charge = try #require(shop.pull())
        #expect(charge.payload == "charge" && charge.text.contains("Wiber-Workflow: w"))
        #expect(shop.pull() == nil)
        #expect(shop.status()?.steps.map(\.jobs.blocked) == [0, 2, 1, 1])
        #expect(shop.status()?.jobs.running == 1)
        shop.answer(charge)
        #expect(shop.work() == ["mail2", "mail1", "close", "notice:done"])
        #expect(shop.status()?.state == .done && shop.status()?.jobs.done == 5)
    }

    @Test(arguments: [[:], ["ids": "uuid"]])
    func `a job is a duplicate for as long as its workflow is stored`(
        settings: [String: String]
    ) throws {
        let shop = Shop(settings.merging(["dedup_window": "10s", "ack_wait": "1h"]) { $1 })
        shop.add(Shop.order)
        shop.work(killing: "close")
        shop.harness.run(for: .seconds(30))
        #expect(shop.add(Shop.order).number(of: "count") == 4)
        #expect(shop.add(Shop.order[0]).contains(#""duplicate":true"#))
        #expect(shop.work() == [] && shop.status()?.jobs.total == 4)
        #expect(
            shop.results(#","step":2"#)?.jobs.map(\.result)
                == [#""mail1""#, #""mail2""#].map { Array($0.utf8) }
        )
        shop.change("RETRY")
        shop.work()
        shop.harness.run(for: .seconds(15))
        #expect(shop.status()?.state == .unknown && shop.messageCount == 0)
        shop.add(Shop.order)
        #expect(shop.work().count == 4)
    }

    @Test func `a running job adds jobs, and a started step closes the lower ones`() throws {
        let shop = Shop()
        shop.add([Job("split", step: 1), Job("join", step: 3)])
        let split = try #require(shop.pull())
        shop.add([Job("part", step: 2), Job("sibling", step: 1)])
        shop.answer(split)
        #expect(shop.work(killing: "part") == ["sibling", "part"])
        #expect(shop.add(Job("late", step: 1)).contains("step 2 of workflow 'w' has started"))
        #expect(shop.add([Job("plain"), Job("late", step: 1)]).number(of: "err_code") == 19_001)
        #expect(shop.work() == [])
    }

    @Test func `a name belongs to its key, and an ID to one workflow`() {
        let shop = Shop()
        shop.add(Shop.order)
        shop.add(Job("close", step: 3), key: "b")
        #expect(shop.add(Job("charge", step: 1, of: "other")).contains("outside its workflow"))
        #expect(shop.work(killing: "charge") == ["charge", "close"])
        let all = shop.ask(WorkflowPage.table, "JOB.LIST.mail", #"{"workflows":"all"}"#)
        #expect(all?.workflows.map(\.state) == [.stuck, .done])
        let own = shop.ask(WorkflowPage.table, "JOB.LIST.mail.b", #"{"workflows":"all"}"#)
        #expect(own?.workflows.map(\.key) == ["b"])
    }

    @Test func `a delay and expire_after count from the end of the block`() throws {
        let shop = Shop(["expire_after": "20s", "ack_wait": "1h"])
        shop.add([Job("first", step: 1), Job("reminder", step: 2, "Wiber-Delay: 10s")])
        let first = try #require(shop.pull())
        shop.harness.run(for: .seconds(60))
        shop.answer(first)
        #expect(shop.job("reminder")?.state == .delayed)
        shop.harness.run(for: .seconds(11))
        #expect(shop.work() == ["reminder"])
    }

    @Test(arguments: [
        ["Wiber-Workflow: w"], ["Wiber-Step: 1"], ["Wiber-Workflow: w", "Wiber-Step: 0"],
        ["Wiber-Workflow:", "Wiber-Step: 1"], ["Wiber-Workflow: w", "Wiber-Step: 1.5"],
        ["Wiber-Workflow: w", "Wiber-Step: 1", "Wiber-Always: yes"],
        ["Wiber-Workflow: w", "Wiber-Step: 1", "Wiber-Unique-Id: a"],
        ["Wiber-Workflow: w", "Wiber-Step: 1", "Wiber-Workflow-Place: 1 1"],
    ])
    func `invalid headers store nothing`(headers: [String]) {
        let shop = Shop()
        #expect(shop.publish("x", headers).contains("Invalid job"))
        #expect(shop.messageCount == 0)
    }

    @Test func `a FIFO queue and a cluster of the previous release refuse workflows`() {
        #expect(
            Shop(["fifo": "true", "ids": "uuid", "ordered": "true"]).add(Shop.order[0]).contains(
                "FIFO"
            )
        )
        let old = Shop(JobDesk { $0.release = .previous }.harness)
        #expect(old.add(Shop.order[0]).contains("version 0.5"))
        #expect(old.publish("x", ["Wiber-Replace-Id: a"]).contains("version 0.5"))
    }

    /// A leader of 0.4 would ignore the limit, and cancel the job in place of the skip.
    @Test func `the node of the client refuses what an older leader would misread`() {
        let old = Shop(JobDesk { $0.release = .previous }.harness)
        old.add(Job("plain"))
        #expect(old.publish("x", ["Wiber-Max-Attempts: 1"]).contains("and workflows need"))
        for reply in [
            old.request("JOB.CANCEL.mail.a", #"{"id":"plain","skip":true}"#),
            old.request("JOB.RETRY.mail.a", #"{"workflow":"w"}"#),
            old.request("SCHEDULE.RUN.mail.nightly"),
        ] {
            #expect(reply.contains("This request needs version 0.5"))
        }
        #expect(old.work() == ["plain"])
    }

    @Test func `blocked jobs and outcomes count for the quota`() {
        let shop = Shop(["quota_messages": "4"])
        #expect(shop.add(Shop.order + [Shop.notice]).contains("maximum messages"))
        #expect(shop.messageCount == 0)
        shop.add(Shop.order)
        #expect(shop.work().count == 4)
        #expect(shop.add(Job("plain")).contains("maximum messages"))
    }

    @Test func `a repeated batch of plain jobs adds only the new ones`() {
        let shop = Shop()
        shop.add([Job("a"), Job("b")])
        #expect(shop.add([Job("a"), Job("c"), Job("b")]).number(of: "count") == 3)
        #expect(shop.add([Job("d"), Job("d")]).contains("duplicate message id"))
        #expect(shop.work() == ["a", "b", "c"])
    }

    @Test func `results come in pages`() throws {
        let shop = Shop()
        shop.add(Shop.order)
        shop.work()
        let first = try #require(shop.results(#","limit":3"#))
        let second = try #require(shop.results(#","from":\#(first.next)"#))
        #expect((first.jobs + second.jobs).map(\.id) == Shop.order.map(\.id) && second.next == 0)
    }

    @Test func `a wait ends with the workflow`() {
        let shop = Shop(nodes: 3)
        let waiter = Shop(shop.harness)
        shop.add(Shop.order)
        let payload = #"{"workflow":"w","wait":60000000000}"#
        let line = "PUB $JS.API.JOB.INFO.mail.a end \(payload.utf8.count)\r\n\(payload)"
        #expect(shop.harness.say(waiter.client, "UNSUB 2\r\nSUB end 3\r\n" + line) == "")
        shop.lead(on: 1)
        shop.work()
        #expect(waiter.client.replies.last?.contains(#""state":"done""#) == true)
    }
}
