import Testing
import WiberBase
import WiberMeta

@Suite("Roles and inert topics in the meta log")
struct FailoverTests {
    /// The metadata of one cluster, with the steps that its nodes would take.
    private final class Site {
        private(set) var state = MetaState()
        private var index: UInt64 = 0
        private let number: UInt64

        init(_ number: UInt64) {
            self.number = number
            apply(.form(clusterID: UniqueID(high: 1, low: number), nodes: [sampleNode(1)]))
        }

        var role: AccountRole { state.role(of: .global) }

        @discardableResult
        func apply(_ command: MetaCommand) -> [MetaChange] {
            index += 1
            defer { state.checkConsistency() }
            return state.apply(command, at: LogIndex(index), time: Timestamp(100 * number + index))
        }

        func command(_ action: FailoverCommand.Action) -> MetaCommand {
            .failover(FailoverCommand(action, in: .global, after: role))
        }

        func commit(_ action: FailoverCommand.Action) {
            #expect(state.refusal(of: command(action)) == nil)
            apply(command(action))
        }

        /// Returns the leader's refusal of a command, which must have no effect in the log either.
        func refusal(_ command: MetaCommand) -> String {
            let before = state
            #expect(apply(command) == [] && state == before)
            return before.refusal(of: command)?.text ?? ""
        }

        func change(_ body: (inout AccountRole) throws -> Void) rethrows {
            var new = role
            try body(&new)
            if new != role { commit(.setRole(new)) }
        }

        func create(_ topic: TopicConfiguration) {
            apply(.createTopic(topic, replicas: [NodeID(1)]))
        }

        func record(_ name: ByteString = "orders") throws -> TopicRecord {
            try #require(state.group(named: TopicName(name, in: .global)).flatMap(state.topic))
        }

        func follow(_ primary: Site) throws {
            var origin = TopicConfiguration.Origin(name: TopicConfiguration.supervisorName)
            origin.remote = "other"
            var supervisor = topic("$STANDBY", [])
            supervisor.stream.copying.sources = [origin]
            create(supervisor)
            try change {
                try $0.follow(primary.role, on: "other", hasCopies: state.hasCopies(in: .global))
            }
        }

        func copyTopics(of primary: Site) {
            for record in primary.state.topics(of: .global) {
                create(
                    TopicConfiguration(
                        following: record.configuration,
                        on: "other",
                        supervisor: state.supervisor(of: .global) ?? .zero,
                        identity: primary.state.identity(of: record),
                        in: .global
                    )
                )
            }
        }

        func promote(isPlanned: Bool) throws {
            try change {
                try $0.beginPromotion(isPlanned: isPlanned, isForced: false, at: Timestamp(999))
            }
            commit(.noteEnds([try record().group: Sequence(7)]))
            change { $0.finishPromotion(skipping: 0) }
        }

        func learn(of other: AccountRole) { change { $0.learn(of: other) } }

        var takesOrders: Bool { state.group(capturing: "orders.new", in: .global) != nil }
    }

    private let east = Site(1)
    private let west = Site(2)

    init() throws {
        var orders = topic("orders")
        orders.retention.maxAge = 5
        var queue = topic("DELAYED_orders", [])
        queue.stream.isDelayQueue = true
        east.create(orders)
        east.create(queue)
        try west.follow(east)
        west.copyTopics(of: east)
    }

    private func closeEast() throws {
        try west.change { try $0.beginSwitchover() }
        east.learn(of: west.role)
    }

    private func undo() throws {
        try west.change { try $0.undoSwitchover() }
        east.learn(of: west.role)
    }

    private func failOver() throws {
        try west.promote(isPlanned: false)
        try east.follow(west)
    }

    // MARK: Closing

    @Test func `a closed account captures no subject, expires nothing, and takes no new topic`()
        throws
    {
        try closeEast()
        #expect(east.role.isClosed(for: west.role) && !east.takesOrders)
        let orders = try east.record().configuration
        #expect(orders.isFrozen && orders.retention.maxAge == nil && !orders.stream.hasDelayQueue)
        #expect(
            east.refusal(.createTopic(topic("new"), replicas: [NodeID(1)])) == MetaState.closedText
        )
        #expect(east.apply(.abandonRestore(try east.record().group)) == [])
    }

    @Test func `closing leaves other accounts alone`() throws {
        var other = topic("orders")
        other.account = .system
        east.create(other)
        try closeEast()
        #expect(east.state.topics(of: .system).map(\.configuration) == [other])
    }

    @Test func `an undone switchover leaves the topics exactly as they were`() throws {
        let before = east.state.allTopics
        try closeEast()
        try undo()
        #expect(east.state.allTopics == before && east.takesOrders)
        #expect(east.role.state == .primary && east.role.identity == west.role.followed)
    }

    @Test func `a late message of an earlier switchover changes nothing`() throws {
        try closeEast()
        let closing = west.role
        try undo()
        let opening = west.role
        east.learn(of: closing)
        #expect(east.takesOrders)
        try closeEast()
        east.learn(of: opening)
        #expect(east.role.isClosed(for: west.role))
    }

    @Test func `a primary with an unfinished restore is not closed for a switchover`() throws {
        var restoring = topic("old")
        restoring.phase = .restoring(receiver: nil)
        east.create(restoring)
        try west.change { try $0.beginSwitchover() }
        var role = east.role
        role.learn(of: west.role)
        #expect(east.refusal(east.command(.setRole(role))).contains("being restored"))
    }

    @Test func `a standby cannot be stopped while its primary may be closed`() throws {
        let stop = MetaCommand.deleteTopic(try west.record("$STANDBY").group)
        #expect(west.state.refusal(of: stop) == nil)
        try closeEast()
        #expect(west.state.refusal(of: stop)?.text.contains("--undo") == true)
    }

    @Test func `only a newer epoch of the same family closes a primary`() throws {
        var stranger = Site(3).role
        stranger.epoch = 9
        east.learn(of: stranger)
        try west.promote(isPlanned: false)
        west.learn(of: east.role)
        #expect(east.takesOrders && west.takesOrders)
        east.learn(of: west.role)
        #expect(east.role.isSuperseded && !east.takesOrders && !east.role.hasTask)
    }

    // MARK: Promoting

    @Test(arguments: [true, false])
    func `a promotion records the fork, and only a planned one keeps the time of creation`(
        isPlanned: Bool
    ) throws {
        let old = try east.record()
        #expect(!west.takesOrders)
        try west.promote(isPlanned: isPlanned)
        let new = try west.record()
        #expect(
            west.takesOrders && west.role.epoch == 1 && west.state.supervisor(of: .global) == nil
        )
        #expect(
            new.configuration.portable == old.configuration
                && new.configuration.stream.hasDelayQueue
        )
        #expect(
            new.configuration.fork == .init(history: east.state.identity(of: old), end: Sequence(7))
        )
        #expect(new.created == (isPlanned ? old.created : Timestamp(999)))
        #expect(west.state.identity(of: new) != east.state.identity(of: old))
    }

    @Test func `a subject that is taken prevents the whole promotion`() throws {
        west.create(topic("own", ["orders.eu"]))
        var role = west.role
        try role.beginPromotion(isPlanned: false, isForced: true, at: .zero)
        #expect(west.refusal(west.command(.setRole(role))).contains("Nothing was promoted"))
    }

    @Test func `a promotion that was planned before an undo has no effect`() throws {
        try closeEast()
        var role = west.role
        try role.beginPromotion(isPlanned: true, isForced: false, at: .zero)
        let late = west.command(.setRole(role))
        try undo()
        #expect(west.refusal(late).contains("Another command"))
    }

    @Test func `a promoted standby closes a recovered primary`() throws {
        let recovered = Site(3)
        recovered.apply(.recovered(from: try #require(east.state.clusterID)))
        try west.promote(isPlanned: false)
        recovered.learn(of: west.role)
        #expect(recovered.role.isSuperseded)
    }

    @Test func `a standby follows a recovered primary only on request`() throws {
        let recovered = Site(3)
        recovered.apply(.recovered(from: try #require(east.state.clusterID)))
        #expect(throws: RoleRefusal.replaced) { try west.follow(recovered) }
        west.change { $0.replacer = recovered.role.identity }
        try west.follow(recovered)
        #expect(try west.record().configuration.isFrozen)
    }

    // MARK: The way back

    @Test func `an account follows no standby, no older primary and no replacement`() throws {
        #expect(throws: RoleRefusal.self) { try east.follow(west) }
        #expect(throws: RoleRefusal.replaced) { try west.follow(Site(3)) }
        try west.promote(isPlanned: false)
        #expect(throws: RoleRefusal.self) { try west.follow(east) }
        #expect(east.takesOrders && west.takesOrders)
    }

    @Test func `an adopted topic keeps its log, and follows the new primary`() throws {
        let group = try east.record().group
        try failOver()
        #expect(east.refusal(east.command(.adopt(group, history: sampleCluster))) != "")
        let history = west.state.identity(of: try west.record())
        east.commit(.adopt(group, history: history))
        let record = try east.record()
        #expect(record.group == group && record.configuration.isSupervised)
        #expect(record.configuration.history == history && !east.takesOrders)
        #expect(east.refusal(east.command(.adopt(group, history: history))) != "")
    }

    @Test(arguments: [0, 3] as [UInt64])
    func `a saved topic frees its name, and is deleted only if it is empty`(count: UInt64) throws {
        let group = try east.record().group
        let save = FailoverCommand.Action.save(group, .init(name: "orders"))
        #expect(east.refusal(east.command(save)) != "", "a primary keeps its topics")
        try failOver()
        #expect(east.refusal(east.command(.finishSaving(group, count: 0))) != "")
        east.commit(save)
        #expect(east.refusal(east.command(save)) != "")
        east.copyTopics(of: west)
        #expect(try east.record().configuration.isSupervised)
        let name = try #require(east.state.topic(group)).configuration.name
        #expect(name.starts(with: "SAVED_orders_"))
        #expect(try east.record(name).group == group)
        #expect(east.apply(.abandonRestore(group)) == [])
        east.commit(.finishSaving(group, count: count))
        #expect(east.refusal(east.command(.finishSaving(group, count: 0))) != "")
        #expect(east.state.topic(group)?.configuration.saved?.count == (count > 0 ? count : nil))
    }

    @Test func `a saved topic stays inert after a promotion, until it is activated`() throws {
        let group = try east.record().group
        try failOver()
        east.commit(.save(group, .init(name: "orders")))
        east.commit(.finishSaving(group, count: 1))
        east.copyTopics(of: west)
        #expect(east.refusal(east.command(.activate(group))).contains("only while this cluster"))
        try east.promote(isPlanned: true)
        #expect(
            east.role.epoch == 2 && east.state.topic(group)?.configuration.awaitsActivation == true
        )
        east.commit(.activate(group))
        let saved = try #require(east.state.topic(group)).configuration
        #expect(!saved.isInert && saved.subjects.isEmpty && saved.retention.maxAge == nil)
    }

    @Test func `a saved delay queue is not activated, because it would deliver nothing`() throws {
        let group = try east.record("DELAYED_orders").group
        try failOver()
        east.commit(.save(group, .init(name: "DELAYED_orders")))
        east.commit(.finishSaving(group, count: 1))
        try east.promote(isPlanned: true)
        #expect(east.refusal(east.command(.activate(group))).contains("--delay"))
    }

    @Test func `a stopped standby becomes ordinary with its last topic`() throws {
        for name: ByteString in ["$STANDBY", "DELAYED_orders", "orders"] {
            #expect(west.role.state == .standby)
            west.apply(.deleteTopic(try west.record(name).group))
        }
        #expect(west.role.state == .primary && west.role.family != east.role.family)
    }

    @Test func `the backup of a parked topic says whether it has a delay queue`() throws {
        for var part in [DelayQueue.configuration(for: topic("trial")), topic("trial")] {
            part.phase = .restoring(receiver: nil)
            part.startsParked = true
            east.create(part)
            east.apply(.restored(try east.record(part.name).group))
        }
        #expect(try east.record("trial").configuration.portable.stream.hasDelayQueue)
        east.apply(.deleteTopic(try east.record("DELAYED_trial").group))
        #expect(try !east.record("trial").configuration.portable.stream.hasDelayQueue)
    }
}
