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

    /// The most returns of each kind that wait; the job of any other waits for its lease.
    private static let returnsMax = 65_536
    private static let repeatPause = Instant.Span.seconds(1)
    /// The time after which a job that others have overtaken counts as lost.
    private static let gapMax = Instant.Span.seconds(5)

    private let shard: ShardContext
    private let groups: GroupTable
    private let publisher: Publisher
    private let requester: Requester
    /// The returns of single jobs, which must leave room for the reports of closed channels.
    private let releases: RequestLane
    private let reports: RequestLane

    private var channels: [ChannelID: Channel] = [:]
    private var channelOfSlot: [GroupSlot: ChannelID] = [:]

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
        publisher = lower.broker.publisher
        requester = lower.requester
        releases = RequestLane(shard, lower.steps, limit: Self.returnsMax)
        reports = RequestLane(shard, lower.steps, limit: Self.returnsMax)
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
            let slot = groups.slot(named: receipt.stream, in: account)
        else { return }
        giveBack(.one(delivery.sequence, position), slot, in: releases)
    }

    /// Closes the channel of a queue, if it has one.
    func close(_ slot: GroupSlot) {
        guard let id = channelOfSlot.removeValue(forKey: slot),
            let channel = channels.removeValue(forKey: id)
        else { return }
        if Mutant.lostJobsNotReported.isOn { return }
        giveBack(.allBut(channel.received), slot, in: reports)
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

    /// Sends a return in a later step, and repeats it until the leader has committed it.
    private func giveBack(_ jobs: UndeliveredJobs, _ slot: GroupSlot, in lane: RequestLane) {
        let (group, account) = (groups[slot].id, groups[slot].account)
        let subject: [UInt8] = Endpoint.pull.subject(ofQueue: groups[slot].configuration.name.utf8)
        var request = NodeRequest(subject, jobs.encoded, in: account, patience: nil)
        request.repetition = .afterSilence
        // A status means that the leader has not performed the request.
        request.isTemporary = { !$0.headers.isEmpty }
        let sender: Requester.Sender = { [groups, publisher] copy in
            // A standby has no workers, and its primary decides about the jobs.
            guard groups.slotOfGroup[group] == slot, !groups[slot].configuration.isInert else {
                return false
            }
            var marked = LeaderRequest(copy)
            marked.role = .undelivered
            publisher.submit(request: marked, slot)
            return true
        }
        lane.steps.add(for: account) { [requester, request] in
            requester.send(request, in: lane, via: sender) { _ in }
        }
    }
}
