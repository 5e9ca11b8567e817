package import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Returns the jobs that were reserved for this node's workers, and have not reached them.
///
/// The pulls for one queue share a *channel*, in which the leader numbers its jobs. When the leader
/// or the link to it is lost, the node closes the channel and reports the numbers that it has
/// received. The leader releases the other jobs, and the node drops them if they still arrive
/// (docs/design/jobs.md#answers-and-leases).
package final class JobChannels {
    private final class Channel {
        let slot: GroupSlot
        var received: ChannelReport
        /// The end of the first range of received numbers, and since when a gap has followed it.
        var gap: (after: UInt64, since: Instant)?

        init(_ id: ChannelID, _ slot: GroupSlot) {
            self.slot = slot
            received = ChannelReport(id)
        }
    }

    /// A request that is repeated until the leader has committed it.
    private struct Return {
        let jobs: UndeliveredJobs
        var dueAt = Instant.zero
    }

    /// The most returns of one queue that wait; the job of any other waits for its lease.
    private static let returnsMax = 16_384
    private static let repeatPause = Instant.Span.seconds(1)
    /// The time after which a job that others have overtaken counts as lost.
    private static let gapMax = Instant.Span.seconds(5)
    /// The time for which returns are collected, because each sweep visits all components.
    private static let delay = Instant.Span.milliseconds(10)

    private let shard: ShardContext
    private let groups: GroupTable
    private let publisher: Publisher
    private let output: ClientOutput

    private var channels: [ChannelID: Channel] = [:]
    private var channelOfSlot: [GroupSlot: ChannelID] = [:]
    /// The returns of each queue, by token.
    private var returns: [GroupSlot: [UInt64: Return]] = [:]
    /// The subscription to the confirmations of each queue that has returns, and its subject's start.
    private var inboxes: [GroupSlot: (subscription: UInt64, prefix: [UInt8])] = [:]
    private var nextRepeat = Instant.distantFuture

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
        publisher = lower.broker.publisher
        output = lower.output
    }

    /// Returns the channel for a queue's next pull.
    func open(_ slot: GroupSlot) -> ChannelID {
        if let id = channelOfSlot[slot] { return id }
        let id = ChannelID(of: shard.selfID, random: shard.random.next())
        channelOfSlot[slot] = id
        channels[id] = Channel(id, slot)
        return id
    }

    /// Notes a job that has arrived, and returns whether it may go to its worker.
    package func admit(_ position: ChannelPosition) -> Bool {
        guard let channel = channels[position.channel], channel.received.add(position) else {
            return false
        }
        if channel.received.ranges.count > 1 {
            shard.requestSweep(by: shard.now + Self.repeatPause)
        }
        return true
    }

    /// Releases a job that has not gone to a worker.
    ///
    /// This calls no other component, and so is safe in the middle of routing.
    package func release(_ job: NATSPublish, at position: ChannelPosition, in account: AccountName)
    {
        guard let receipt = job.reply.flatMap({ JetStreamSubject($0) }),
            let delivery = AckSubject.parse(receipt.rest),
            let slot = groups.slot(named: receipt.stream, in: account),
            returns[slot]?.count ?? 0 < Self.returnsMax
        else { return }
        add(.one(delivery.sequence, position), slot)
    }

    /// Closes the channel of a queue, if it has one.
    func close(_ slot: GroupSlot) {
        guard let id = channelOfSlot.removeValue(forKey: slot),
            let channel = channels.removeValue(forKey: id)
        else { return }
        if JobMutant.lostJobsNotReported.isOn { return }
        add(.allBut(channel.received), slot)
    }

    /// Drops the returns for a queue that no longer exists.
    func forget(_ slot: GroupSlot) {
        returns[slot] = nil
        if let inbox = inboxes.removeValue(forKey: slot) {
            output.outlet?.unsubscribe(inbox.subscription)
        }
    }

    /// Returns the queues whose channel has lacked the same job for too long.
    func slotsWithLosses() -> [GroupSlot] {
        var slots: [GroupSlot] = []
        for channel in channels.values {
            guard channel.received.ranges.count > 1 else {
                channel.gap = nil
                continue
            }
            let end = channel.received.ranges[0].upperBound
            if channel.gap?.after != end { channel.gap = (end, shard.now) }
            if let gap = channel.gap, gap.since + Self.gapMax <= shard.now {
                slots.append(channel.slot)
            }
            shard.requestSweep(by: shard.now + Self.repeatPause)
        }
        return slots.sorted()
    }

    // MARK: Returns

    private func add(_ jobs: UndeliveredJobs, _ slot: GroupSlot) {
        guard returns[slot]?.count ?? 0 < 2 * Self.returnsMax else { return }
        returns[slot, default: [:]][shard.token()] = Return(jobs: jobs)
        nextRepeat = shard.now
        shard.requestSweep(by: shard.now + Self.delay)
    }

    /// Sends the returns that are new, or have not been confirmed for a while.
    func sendReturns() {
        guard nextRepeat <= shard.now else {
            return nextRepeat == .distantFuture ? () : shard.requestSweep(by: nextRepeat)
        }
        nextRepeat = .distantFuture
        for slot in returns.keys.sorted() {
            // A standby has no workers, and its primary decides about the jobs.
            guard let items = returns[slot], !items.isEmpty, !groups[slot].configuration.isInert
            else {
                forget(slot)
                continue
            }
            shard.work.charge(steps: items.count)
            for token in items.filter({ $0.value.dueAt <= shard.now }).keys.sorted() {
                send(token, slot)
            }
            nextRepeat = min(nextRepeat, shard.now + Self.repeatPause)
            shard.requestSweep(by: nextRepeat)
        }
    }

    private func send(_ token: UInt64, _ slot: GroupSlot) {
        guard let item = returns[slot]?[token], var reply = inboxPrefix(slot) else { return }
        returns[slot]?[token]?.dueAt = shard.now + Self.repeatPause
        reply.appendDecimal(token)
        shard.work.charge(steps: 32)
        let subject = Endpoint.pull.subject(groups[slot].configuration.name, JobQueue.consumerName)
        var request = StoredRequest(
            subject: Array(subject.utf8),
            reply: reply,
            payload: item.jobs.encoded
        )
        request.role = .undelivered
        request.withRequest { publisher.submit(request: $0, slot) }
    }

    private func inboxPrefix(_ slot: GroupSlot) -> [UInt8]? {
        if let inbox = inboxes[slot] { return inbox.prefix }
        let prefix = Array("\(NATSReserved.privatePrefix)J.\(shard.random.next()).".utf8)
        let subscription = output.outlet?.subscribe(to: prefix + "*".utf8, in: groups[slot].account)
        {
            [unowned self] reply in
            // A status means that the leader has not performed the request.
            let text = String(decoding: reply.subject.dropFirst(prefix.count), as: UTF8.self)
            if reply.headers == nil, let token = UInt64(text) { returns[slot]?[token] = nil }
        }
        inboxes[slot] = subscription.map { ($0, prefix) }
        return inboxes[slot]?.prefix
    }
}
