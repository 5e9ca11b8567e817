import Testing
import WiberBase
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

@testable import WiberNode

@Suite("A workflow outlasts its leader and its cluster")
struct WorkflowRecoveryTests {
    typealias Job = Shop.Job

    private func checkStuckOrder(_ shop: Shop) {
        #expect(shop.status()?.failed.map(\.id) == ["mail1"])
        #expect(shop.results()?.jobs.map(\.id) == ["charge", "mail2"])
        shop.add(Shop.order)
        #expect(shop.work() == [])
        shop.change("RETRY")
        #expect(shop.work() == ["mail1", "close"])
    }

    @Test func `a new leader finishes the unblocking of a large step`() throws {
        let shop = Shop(nodes: 3)
        shop.add([Job("first", step: 1), Job("last", step: 3)])
        for part in 0..<5 { shop.add((0..<1_000).map { Job("p\(part)-\($0)", step: 2) }) }
        let first = try #require(shop.pull())
        shop.harness.send(shop.client, Array("PUB \(first.ack) 4\r\n+ACK\r\n".utf8))
        #expect(
            shop.harness.run {
                shop.harness.messageCount("mail") == 5_002 && shop.hasMoved(beyond: 5_300)
            }
        )
        shop.harness.kill(0)
        shop.harness.run(for: .seconds(10))
        #expect(shop.status()?.steps.map(\.jobs.waiting) == [0, 5_000, 0])
    }

    @Test func `a restart keeps a workflow`() {
        let shop = Shop(nodes: 3)
        shop.add(Shop.order)
        shop.work(killing: "mail1")
        checkStuckOrder(Shop(JobDesk(shop.harness).restarted().harness))
    }

    @Test func `a backup has a workflow`() throws {
        let old = Shop()
        old.add(Shop.order)
        old.work(killing: "mail1")
        let new = NodeHarness.stream(nodes: 1)
        new.run(for: .seconds(30))
        try new.restore(old.harness.backUp("mail", at: 0), as: "mail", at: 0, keepsSubjects: true)
        #expect(new.run { new.isSettled("mail") })
        checkStuckOrder(Shop(new))
    }

    @Test(arguments: [true, false])
    func `a standby has a workflow, with or without the deletions`(passesOutlines: Bool) throws {
        let sites = LaggingStandby()
        try sites.addQueue(Shop.settings)
        let primary = Shop(sites.harness, sites.primary)
        primary.add(Shop.order)
        sites.follow()
        sites.passesOutlines = passesOutlines
        primary.work(killing: "mail1")
        sites.harness.run(for: .seconds(5))
        sites.promote()
        checkStuckOrder(Shop(sites.harness, sites.standby))
    }

    @Test func `a repeated request brings back a job that is missing`() {
        let shop = Shop()
        shop.add(Shop.order)
        shop.setSpace(32)
        shop.work()
        let restarted = Shop(JobDesk(shop.harness).restarted().harness)
        restarted.setSpace(50 << 10)
        #expect(restarted.job("close")?.blockedBy.contains("lacks 1 of its jobs") == true)
        restarted.add(Shop.order)
        #expect(restarted.work() == Shop.order.map(\.id))
        #expect(restarted.status()?.state == .done)
    }
}

extension Shop {
    fileprivate func hasMoved(beyond sequence: UInt64) -> Bool {
        guard let groups = harness.machines[0].core?.groups,
            let slot = groups.slot(named: "mail".utf8, in: .global)
        else { return false }
        return groups.withTopic(slot) { $0.appliedNextSequence.rawValue } > sequence
    }
}
