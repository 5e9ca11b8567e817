package import WiberBase
import WiberCluster
import WiberConsumer
import WiberDelivery
import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext

/// Tells this node's clients when the leader that holds their pull requests is gone.
///
/// A leader that has failed cannot answer its waiting requests. The node therefore remembers the
/// newest request of each subscription, and answers it with a status that makes the client pull
/// again. The request may have ended already, which clients tolerate.
package final class RememberedPulls {
    private let groups: GroupTable
    private let reports: TopicReports
    private let output: ClientOutput
    /// The channels of these requests, which end together with them.
    package let channels: JobChannels

    private final class Pulls {
        /// The term in which the requests were sent; zero if this node did not know it.
        var term: Term
        /// The reply subject of the newest request, by subscription.
        var replies: [UInt64: [UInt8]] = [:]
        /// The number of entries at which those without a subscriber are dropped.
        var pruneAt = 64

        init(term: Term) { self.term = term }
    }

    /// The requests for each topic, by slot.
    private var topics: [GroupSlot: Pulls] = [:]

    init(_ lower: JetStreamDependencies) {
        groups = lower.replicas.groups
        reports = lower.cluster.reports
        output = lower.output
        channels = JobChannels(lower)
    }

    /// Remembers a pull request that is about to be sent to the topic's leader.
    func remember(_ reply: UnsafeRawBufferPointer, inbox: UInt64, _ slot: GroupSlot) {
        let pulls = currentPulls(slot)
        pulls.replies[inbox, default: []].replace(with: reply)
        guard pulls.replies.count >= pulls.pruneAt else { return }
        for (inbox, reply) in pulls.replies.sorted(by: { $0.key < $1.key })
        where output[groups[slot].account].reach(of: reply) == .none {
            pulls.replies[inbox] = nil
        }
        pulls.pruneAt = 2 * pulls.replies.count + 64
    }

    /// Ends a topic's requests if a new term has begun since they were sent.
    package func checkTerm(_ slot: GroupSlot) {
        guard let pulls = topics[slot] else { return }
        let term = term(slot)
        if pulls.term == .zero { pulls.term = term }
        if Mutant.pullsForgotten.isOn { return }
        if term > pulls.term { end(slot, with: .leadershipChange) }
    }

    /// Ends the requests for the topics that `node` leads, because a link to or from it has closed.
    ///
    /// A topic whose leader is unknown counts too. A paused leader can return in the same term, after
    /// this node has given it up.
    package func linkEnded(_ node: NodeID) {
        if Mutant.pullsForgotten.isOn { return }
        for slot in topics.keys.sorted() where groups[slot].leader ?? node == node {
            end(slot, with: .leadershipChange)
        }
    }

    /// Ends the requests for a topic that has become inert, whose leader has dropped them.
    package func consumersStopped(_ slot: GroupSlot) { end(slot, with: .leadershipChange) }

    func topicDeleted(_ slot: GroupSlot) { end(slot, with: .consumerDeleted) }

    /// Ends all requests, because this node is about to stop.
    func shutDown() {
        for slot in topics.keys.sorted() { end(slot, with: .serverShutdown) }
    }

    /// Looks for new terms of the topics without a local replica, which only reports reveal.
    func sweep() {
        let remote = topics.keys.filter { groups[$0].memberID == nil }
        for slot in remote.sorted() { checkTerm(slot) }
        for slot in channels.slotsWithLosses() { end(slot, with: .leadershipChange) }
    }

    private func currentPulls(_ slot: GroupSlot) -> Pulls {
        if let pulls = topics[slot], pulls.term == term(slot) { return pulls }
        checkTerm(slot)
        let pulls = topics[slot] ?? Pulls(term: term(slot))
        topics[slot] = pulls
        return pulls
    }

    private func term(_ slot: GroupSlot) -> Term {
        groups[slot].raft?.currentTerm ?? reports.received(slot)?.term ?? .zero
    }

    private func end(_ slot: GroupSlot, with status: ConsumerStatus) {
        channels.close(slot)
        guard let pulls = topics.removeValue(forKey: slot) else { return }
        for (_, reply) in pulls.replies.sorted(by: { $0.key < $1.key }) {
            output[groups[slot].account].send(status, to: reply)
        }
    }
}

extension [UInt8] {
    /// Replaces the contents, and keeps the memory for a subscription's next request.
    fileprivate mutating func replace(with bytes: UnsafeRawBufferPointer) {
        removeAll(keepingCapacity: true)
        append(contentsOf: bytes)
    }
}
