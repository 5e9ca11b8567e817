import Testing
import WiberBase

@testable import WiberConsumer

@Suite struct PriorityTests {
    private let rig = Rig()
    private var receivers: [String] { rig.host.deliveries.map(\.inbox) }

    private func create(_ policy: ConsumerConfiguration.PriorityPolicy) {
        rig.create {
            ($0.priority.policy, $0.priority.groups) = (policy, ["g"])
            $0.priority.timeout = 5 * FakeHost.second
        }
    }

    private func pull(
        _ batch: UInt64,
        _ inbox: String,
        _ change: (inout PullRequest) -> Void = { _ in }
    ) {
        rig.pull(batch, to: inbox) {
            $0.group = "g"
            change(&$0)
        }
    }

    @Test func `a request must fit the policy`() throws {
        create(.prioritized)
        pull(1, "a") { $0.group = "" }
        pull(1, "a") { $0.group = "h" }
        pull(1, "a") { $0.pendingMin = 1 }
        pull(1, "a") { $0.pin = 1 }
        let reasons = [
            "Priority Group missing", "Invalid Priority Group", "Not a Overflow Priority consumer",
            "Not a Pinned Client Priority consumer",
        ]
        #expect(rig.host.statuses == reasons.map(ConsumerStatus.badRequest))
        try rig.flush()
        #expect(rig.log["C"]?.definition.configuration == rig.dispatcher.configuration)
    }

    @Test func `lower priorities go first, and equal ones take turns`() {
        create(.prioritized)
        pull(2, "late") { $0.priority = 5 }
        for inbox in ["gone", "a", "b"] { pull(2, inbox) { $0.priority = 1 } }
        rig.host.reaches["gone"] = Reach.none
        rig.publish("s", "s", "s", "s", "s")
        rig.run()
        #expect(Set(receivers.prefix(2)) == ["a", "b"])
        #expect(receivers.dropFirst(2) == receivers.prefix(2) + ["late"])
    }

    @Test func `an overflow request is served while the backlog reaches its threshold`() {
        create(.overflow)
        rig.publish("s", "s")
        pull(9, "spare") { $0.pendingMin = 3 }
        #expect(rig.info.condition == .standingBy)
        pull(1, "hurried") { ($0.pendingMin, $0.isNoWait) = (3, true) }
        #expect(rig.host.statuses == [.noMessages])
        rig.publish("s", "s")
        rig.run()
        pull(1, "acks") { ($0.pendingMin, $0.ackPendingMin) = (30, 2) }
        pull(1, "main")
        #expect(receivers == ["spare", "spare", "acks", "main"])
    }

    @Test func `the pinned client gets everything until it stops pulling`() throws {
        create(.pinnedClient)
        rig.publish("s", "s", "s")
        pull(1, "a")
        let first = try #require(rig.host.pin)
        pull(1, "b")
        rig.wait(milliseconds: 4_000)
        pull(1, "a") { $0.pin = first }
        rig.wait(milliseconds: 4_000)
        #expect(receivers == ["a", "a"])
        #expect(rig.info.pin?.id == first)
        rig.wait(milliseconds: 2_000)
        #expect(receivers == ["a", "a", "b"])
        #expect(rig.host.pin != first)
        #expect(rig.host.events.contains(.unpinned(group: "g", isTimeout: true)))
        pull(1, "a") { $0.pin = first }
        #expect(rig.host.statuses == [.pinMismatch])
    }

    @Test func `unpinning ends the pinned client's request`() {
        create(.pinnedClient)
        rig.publish("s")
        pull(3, "a")
        pull(3, "b")
        rig.dispatcher.unpin(rig.host)
        #expect(rig.host.statuses == [.pinLost(.init(messages: 2, bytes: 0))])
        rig.publish("s")
        rig.run()
        #expect(receivers == ["a", "b"])
    }
}
