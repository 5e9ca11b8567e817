package import WiberBase
import WiberBroker
import WiberCluster
package import WiberDelivery
package import WiberJetStream
import WiberMeta
package import WiberPeerProtocol
import WiberReplica
package import WiberShardContext
import WiberTransport

/// Runs the mirrors and sources of the topics that this node leads, and serves those of others.
///
/// Copying starts when the node takes over a topic's consumers, because the positions are part of
/// the same state (docs/design/copies.md#logged-positions).
package final class CopyService: TopicComponent {
    /// Starts a request to the JetStream API, whose response ends the admin command with the token.
    package typealias Submit = (
        _ token: UInt64, _ endpoint: String, _ payload: [UInt8], AccountName
    ) -> Void

    private let context: CopyContext
    private let groups: GroupTable
    private let consumers: ConsumerService
    private let server: OriginServer
    private let client: OriginClient
    private let links: OriginLinks
    private let roles: RoleTasks

    /// The copiers of each topic that has origins, by slot.
    private var copiers: [GroupSlot: [any OriginCopier]] = [:]
    private var sweepCount = 0

    /// The number of a topic's copiers that a sweep visits on average; more are visited less often.
    private static let copiersPerSweep = 64
    /// The number of sweeps after which the copiers that sleep are visited too.
    private static let sleepSweeps = 10

    /// Creates the service beside the consumers, whose scheduler and cache it shares.
    package init(_ consumers: ConsumerService) {
        context = CopyContext(consumers.context)
        groups = context.lower.replicas.groups
        self.consumers = consumers
        server = OriginServer(context, consumers)
        client = OriginClient(context, server)
        links = OriginLinks(context)
        roles = RoleTasks(context, links)
        context.lower.broker.republisher.publish = { [output = context.output] in
            output.outlet?.publish($0, hops: $2, in: $1)
        }
        links.wakeCopier = { [unowned self] in wakeCopier(of: $0) }
        context.lower.cluster.reports.describeOrigins = { [unowned self] slot in
            copiers[slot]?.map(\.target.status) ?? []
        }
    }

    /// Sets the way to the JetStream API of this cluster.
    package func connect(to submit: @escaping Submit) { links.submitLocally = submit }

    // MARK: - Group events

    /// Starts copying into a topic, if this node has become ready to.
    package func endTurn(of slot: GroupSlot) {
        if slot == .meta { return roles.update() }
        guard groups[slot].copiesMessages else { return }
        guard let running = copiers[slot] else { return didUpdate(slot) }
        // The subject that a copy waits for may have been read.
        guard context.lower.broker.copies.takeWaitForSubject(slot) else { return }
        for copier in running { copier.didCommit() }
    }

    /// Continues the background work of a topic.
    package func sweep(_ slot: GroupSlot) {
        endTurn(of: slot)
        server.copyConsumers.sweep(slot)
    }

    /// Starts and stops copiers, so that they match the topic's settings.
    package func didUpdate(_ slot: GroupSlot) {
        guard consumers[slot] != nil else { return stopLeading(slot) }
        let running = (copiers[slot] ?? []).map { ($0.target.status.key, $0) }
        var old = Dictionary(running) { first, _ in first }
        var keys: Set<UInt64> = []
        let origins = groups[slot].configuration.allOrigins
        let isMirror = groups[slot].configuration.isMirror
        let new = origins.filter { keys.insert($0.key).inserted }.map { origin in
            let isSame = old[origin.key].map {
                $0.target.origin == origin && $0.target.isMirror == isMirror && !$0.isMisplaced
            }
            let kept = isSame == true ? old.removeValue(forKey: origin.key) : nil
            return kept ?? makeCopier(origin, slot, after: old[origin.key])
        }
        for (key, copier) in running where old[key] != nil {
            // A passive copy would never acknowledge the messages that its consumer keeps.
            copier.close(isRemoved: origins.first { $0.key == key }?.isPassive != false)
        }
        copiers[slot] = new.isEmpty ? nil : new
        for copier in new { copier.sweep() }
    }

    private func makeCopier(
        _ origin: TopicConfiguration.Origin,
        _ slot: GroupSlot,
        after old: (any OriginCopier)?
    ) -> any OriginCopier {
        let topic = groups[slot].configuration
        let isLocal = context.shard.localName(of: origin, in: groups[slot].account) != nil
        let copier: any OriginCopier =
            if topic.primary != nil {
                Supervisor(origin, slot, context, links)
            } else if topic.isSupervised {
                StandbyCopier(origin, slot, context, links)
            } else if isLocal {
                Copier(origin, slot, context, client)
            } else {
                ExternalCopier(origin, slot, context, links)
            }
        if old?.isMisplaced == true { copier.target.status.problem = old?.target.status.problem }
        return copier
    }

    package func didApply(_ chunk: Chunk, in slot: GroupSlot) {
        context.lower.broker.republisher.didApply(chunk, in: slot)
        server.didApply(chunk, in: slot)
    }

    package func didCommit(in slot: GroupSlot) {
        guard !copiers.isEmpty else { return }
        for copier in copiers[slot] ?? [] { copier.didCommit() }
    }

    package func reset(_ slot: GroupSlot) { stopLeading(slot) }

    /// Stops copying into and from a topic that this node no longer leads.
    package func stopLeading(_ slot: GroupSlot) {
        server.stopLeading(slot)
        guard !copiers.isEmpty, let stopped = copiers.removeValue(forKey: slot) else { return }
        let isDeleted = context.lower.cluster.meta.state.topic(groups[slot].id) == nil
        for copier in stopped { copier.close(isRemoved: isDeleted) }
    }

    /// Whether this node copies messages into any topic.
    package var isCopying: Bool { !copiers.isEmpty || roles.isBusy }

    /// Repeats the requests that have failed.
    package func sweep() {
        client.sweep()
        links.sweep()
        roles.update()
        sweepCount += 1
        let visitsAll = sweepCount.isMultiple(of: Self.sleepSweeps)
        let due = copiers.compactMap { visitsAll || $1.first?.isAsleep != true ? $0 : nil }
        for slot in due.sorted() {
            let interval = 1 + (copiers[slot]?.count ?? 0) / Self.copiersPerSweep
            guard sweepCount.isMultiple(of: interval) else { continue }
            if copiers[slot]?.contains(where: \.isMisplaced) == true { didUpdate(slot) }
            for copier in copiers[slot] ?? [] { copier.sweep() }
        }
    }

    /// The state of an account's standby, if this node leads the topic that supervises it.
    package func standbyStatus(_ slot: GroupSlot) -> StandbyStatus? {
        (copiers[slot]?.first as? Supervisor)?.status
    }

    /// Reads a topic's committed messages from its leader, without any effect on the topic.
    ///
    /// With `start` zero, the reply has only the topic's next sequence. If the request `mayWait`,
    /// the leader holds it until there are messages. `completion` is called once, possibly at once
    /// or in the middle of another component's work.
    package func read(
        _ slot: GroupSlot,
        from start: Sequence,
        mayWait: Bool,
        completion: @escaping (OriginReply) -> Void
    ) {
        var request = OriginRequest(
            request: context.shard.token(),
            origin: groups[slot].id,
            copy: OriginRequest.noCopy,
            key: context.shard.random.next()
        )
        (request.from, request.mayWait, request.filters) = (start, mayWait, [">"])
        if start == .zero { request.since = Timestamp(.max) }
        client.send(request, to: groups[slot].leader, completion: completion)
    }

    // MARK: - Peers

    package func receive(_ request: OriginRequest, from node: NodeID) {
        server.receive(request, from: node)
    }

    package func receive(_ reply: OriginReply) { client.receive(reply) }

    /// Wakes the copier of a standby topic that this node leads.
    package func originChanged(of group: GroupID) {
        guard let slot = groups.slotOfGroup[group] else { return }
        for copier in copiers[slot] ?? [] { copier.originChanged() }
    }

    private func wakeCopier(of group: GroupID) {
        let transport = context.lower.transport
        guard let slot = groups.slotOfGroup[group] else { return }
        guard let peer = groups[slot].leader.flatMap(transport.peers.index(of:)) else {
            return originChanged(of: group)
        }
        if transport.peers[peer].reach == .good {
            transport.links.send(.originChanged(group), to: peer)
        }
    }

    package func handle(_ event: RemoteEvent) { links.handle(event) }

    package func linkEnded(_ node: NodeID) { client.linkEnded(node) }

    // MARK: - Metrics

    /// The current length and the limit of each bounded queue.
    package var queueLimits: [QueueLimit] { server.queueLimits + client.queueLimits }

    package var metrics: [Metric] {
        let statuses = copiers.values.joined().map(\.target.status)
        return [
            .counter(
                "wiber_copied_total",
                "Messages that this node has copied into mirrors and from sources.",
                context.copiedCount
            ),
            .gauge(
                "wiber_copy_lag",
                "Messages that the mirrors and sources on this leader have yet to copy.",
                statuses.reduce(UInt64(0)) { $0 &+ $1.lag }
            ),
            .gauge(
                "wiber_copies_stopped",
                "Mirrors and sources on this leader that report an error.",
                statuses.count { $0.problem != nil }
            ),
        ] + links.metrics
            + copiers.keys.sorted().compactMap { (copiers[$0]?.first as? Supervisor)?.metric }
    }
}
