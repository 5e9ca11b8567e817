import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("The failures in a workflow")
struct WorkflowFailureTests {
    typealias Job = Shop.Job

    @Test func `a dead job blocks the later steps until it is retried`() throws {
        let shop = Shop(nodes: 3)
        shop.add(Shop.order + [Shop.notice])
        #expect(shop.work(killing: "mail1") == ["charge", "mail1", "mail2", "notice:stuck"])
        shop.lead(on: 1)
        let status = try #require(shop.status())
        #expect(status.state == .stuck && status.failed.map(\.lastError) == ["boom"])
        #expect(shop.job("close")?.blockedBy.hasPrefix("Step 2 has a dead job") == true)
        #expect(shop.ask(QueueInfo.table, "QUEUE.INFO.mail")?.stuckWorkflows == 1)
        #expect(shop.change("RETRY") == 1)
        #expect(shop.work() == ["mail1", "close"])
        #expect(shop.ask(QueueInfo.table, "QUEUE.INFO.mail")?.stuckWorkflows == 0)
    }

    @Test(arguments: [false, true])
    func `a skipped job counts as done`(isByID: Bool) {
        let shop = Shop()
        shop.add(Shop.order)
        shop.work(killing: "charge")
        if isByID {
            shop.job("charge", "CANCEL", #","skip":true"#)
        } else {
            shop.change("CANCEL", #","skip":true"#)
        }
        #expect(shop.job("charge").map { $0.state == .done && $0.isSkipped } == true)
        #expect(shop.work() == ["mail1", "mail2", "close"])
        #expect(shop.status()?.state == .done)
    }

    @Test(arguments: ["CANCEL", "ERASE", "workflow", "age"])
    func `the end of a job without success cancels the later steps`(way: String) {
        let shop = Shop(nodes: 3, ["dead_max_age": "20s"])
        shop.add(Shop.order + [Shop.notice])
        switch way {
        case "workflow": shop.change("CANCEL")
        case "age":
            if let charge = shop.pull() { shop.answer(charge, "+TERM") }
            #expect(shop.work() == ["notice:stuck"])
            shop.harness.run(for: .seconds(25))
        case _: shop.request("JOB.\(way).mail.a", #"{"id":"charge"}"#)
        }
        shop.harness.run(for: .seconds(2))
        shop.lead(on: 1)
        #expect(shop.work() == (way == "age" ? [] : ["notice:canceled"]))
        #expect(shop.status()?.state == .canceled && shop.status()?.jobs.canceled == 4)
        #expect(shop.add(Job("more", step: 9)).contains("was canceled"))
    }

    @Test func `a misspelled skip cancels nothing`() {
        let shop = Shop()
        shop.add(Shop.order)
        #expect(
            shop.request("JOB.CANCEL.mail.a", #"{"workflow":"w","skp":true}"#).contains("no field")
        )
        #expect(shop.request("JOB.CANCEL.mail.a", #"{"workflow":"v"}"#).number(of: "code") == 404)
        #expect(shop.status()?.state == .running)
    }

    @Test func `only a queue's own purge deletes the jobs of workflows`() {
        let shop = Shop()
        shop.add(Shop.order)
        #expect(shop.request("STREAM.PURGE.mail").contains("wiber queue purge"))
        #expect(
            shop.request("STREAM.MSG.DELETE.mail", #"{"seq":1,"no_erase":true}"#).contains(
                "err_code"
            )
        )
        #expect(shop.ask(QueuePurge.table, "QUEUE.PURGE.mail")?.removed == 4)
        #expect(shop.status()?.state == .canceled && shop.work() == [])
        shop.request("QUEUE.PURGE.mail", #"{"ids":true}"#)
        shop.harness.run(for: .seconds(2))
        #expect(shop.messageCount == 0)
    }

    @Test func `a workflow can be added again as soon as a purge has freed its IDs`() {
        let shop = Shop()
        shop.add(Shop.order)
        let count: Int = shop.client.messages.count
        let purge: String = "PUB $JS.API.QUEUE.PURGE.mail _INBOX.x 12\r\n{\"ids\":true}\r\n"
        shop.harness.send(shop.client, Array(purge.utf8))
        #expect(shop.harness.run { shop.client.messages.count > count })
        shop.add(Shop.order)
        #expect(shop.work() == Shop.order.map(\.id))
    }

    @Test func `a dead job stays out of the dead-letter queue`() {
        let harness = NodeHarness(nodes: 1)
        #expect(harness.becomesReady(0))
        let settings = Shop.settings.merging(["ids": "uuid"]) { $1 }
        harness.addQueue("failed", settings)
        harness.addQueue("mail", settings.merging(["dead_queue": "failed"]) { $1 })
        let shop = Shop(harness)
        shop.add(Shop.order + [Job("plain")])
        shop.work(killing: "charge", "plain")
        harness.run(for: .seconds(5))
        #expect(shop.ask(QueueInfo.table, "QUEUE.INFO.failed")?.jobs.waiting == 1)
        #expect(shop.change("RETRY") == 1 && shop.work().count == 4)
    }

    @Test func `an erasure takes the result, and leaves the end`() {
        let shop = Shop()
        shop.add([Job("first", step: 1), Job("second", step: 2, "Wiber-Delay: 1h")])
        if let first = shop.pull() { shop.answer(first, #"+ACK {"result":"secret-result"}"#) }
        #expect(!shop.harness.files(with: "secret-result").isEmpty)
        shop.request("JOB.ERASE.mail.a", #"{"id":"first"}"#)
        shop.harness.run(for: .seconds(2))
        #expect(shop.results()?.jobs.map(\.isResultDropped) == [true])
        #expect(shop.status()?.state == .running && shop.status()?.missing == 0)
        #expect(shop.harness.run { shop.harness.files(with: "secret-result").isEmpty })
    }

    // MARK: A full disk

    @Test func `a workflow goes on in the disk's reserve, without results`() {
        let shop = Shop()
        shop.add(Shop.order)
        shop.setSpace(200)
        #expect(shop.work() == Shop.order.map(\.id))
        #expect(shop.results()?.jobs.map(\.isResultDropped) == [true, true, true, true])
    }

    @Test func `an end without space is recorded later`() {
        let shop = Shop()
        shop.add(Shop.order)
        shop.setSpace(32)
        #expect(shop.work() == ["charge"] && shop.results()?.missing == 1)
        shop.setSpace(50 << 10)
        #expect(shop.work() == ["mail1", "mail2", "close"])
        #expect(shop.status()?.jobs.done == 4 && shop.status()?.state == .done)
    }

    @Test func `a leader that has not seen an end waits for an operator`() {
        let shop = Shop(nodes: 3)
        shop.add(Shop.order)
        shop.setSpace(32)
        #expect(shop.work() == ["charge"])
        let restarted = Shop(JobDesk(shop.harness).restarted().harness)
        restarted.setSpace(50 << 10)
        #expect(restarted.work() == [] && restarted.status()?.state == .stuck)
        #expect(restarted.status()?.missing == 1)
        #expect(restarted.change("CANCEL", #","skip":true"#) == 1)
        #expect(restarted.work() == ["mail1", "mail2", "close"])
        #expect(restarted.results()?.missing == 1)
    }

    @Test func `a cancel or a skip that would leave no record is refused`() {
        let shop = Shop()
        shop.add(Job("welcome", step: 1))
        shop.work()
        shop.add(Job("charge", step: 2))
        shop.work(killing: "charge")
        shop.add(Job("plain"))
        shop.setSpace(32)
        for selection in [#""workflow":"w""#, #""id":"charge""#, #""state":"dead""#] {
            #expect(shop.request("JOB.CANCEL.mail.a", "{\(selection)}").contains("too full"))
        }
        let skip = #"{"id":"charge","skip":true}"#
        #expect(shop.request("JOB.CANCEL.mail.a", skip).contains("too full"))
        #expect(shop.job("plain", "CANCEL")?.state == .canceled)
        let restarted = Shop(JobDesk(shop.harness).restarted().harness)
        restarted.setSpace(50 << 10)
        #expect(restarted.status()?.state == .stuck)
    }

    @Test func `an erasure without space ends the later steps first`() {
        let shop = Shop()
        shop.add([Job("split", step: 1), Job("join", step: 3)])
        shop.add(Job("part", step: 2))
        shop.setSpace(32)
        shop.request("JOB.ERASE.mail.a", #"{"id":"part"}"#)
        #expect(shop.status()?.state == .canceled)
        let restarted = Shop(JobDesk(shop.harness).restarted().harness)
        restarted.setSpace(50 << 10)
        #expect(restarted.work() == ["split"])
    }
}
