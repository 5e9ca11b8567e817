package import WiberBase
import WiberCluster
import WiberPeerProtocol
import WiberReplica
import WiberShardContext

/// Carries out the JetStream requests that reach a topic's leader through its outbox.
package protocol RequestHandler: AnyObject {
    /// Performs a request as the leader of the topic at `slot`.
    func perform(_ request: LeaderRequest, _ slot: GroupSlot)
    /// Tells the client that no leader has received a request, or that the topic was deleted.
    func refuse(_ request: LeaderRequest, in account: AccountName, isTopicDeleted: Bool)
    /// Called for a forwarded request whose receipt the leader has not confirmed.
    func didLose(_ request: LeaderRequest, in account: AccountName)
    /// Returns what to send again for a request that a leader may or may not have performed.
    func repetition(of request: LeaderRequest) -> LeaderRequest?
    /// Called before requests leave for another node, which must know the client's subscriptions.
    func willForwardRequests()
}

/// Requests share a topic's outbox with publishes, so that what one connection sends to one topic
/// takes effect in that order.
///
/// The leader confirms only the receipt of a request. The response travels as a core message.
extension Publisher {
    /// Passes a request to the topic's leader.
    ///
    /// It arrives at most once, unless the ``RequestHandler`` has a repetition for it.
    package func submit(request: LeaderRequest, _ slot: GroupSlot) {
        if outboxes[slot].isIdle, mayPerformRequests(slot) {
            requestHandler?.perform(request, slot)
        } else {
            enqueue(request: request, slot)
        }
    }

    /// Adds a request to the topic's outbox, even if this node could perform it now.
    package func enqueue(request: LeaderRequest, _ slot: GroupSlot) {
        guard !groups[slot].isLost, enqueueUntracked(request.encodable, isRequest: true, slot)
        else {
            requestHandler?.refuse(request, in: groups[slot].account, isTopicDeleted: false)
            return
        }
    }

    /// Stores a message of this node at most once, without an acknowledgement.
    ///
    /// If the message is not stored, the node logs the reason.
    package func publishUntracked(_ body: MessageBody, _ slot: GroupSlot) {
        counters.publishes += 1
        guard !enqueueUntracked(body, isRequest: false, slot) else { return }
        reportUnstored("Too many bytes are waiting for the topic's leader.", slot)
    }

    /// Whether the senders of untracked messages should pause, before the outbox has to drop some.
    package func isOutboxCrowded(_ slot: GroupSlot) -> Bool {
        outboxes[slot].byteCount > shard.limits.outboxBytes / 2
    }

    /// Logs a message that the topic at `slot` does not get, because no client can be told.
    package func reportUnstored(_ reason: String, _ slot: GroupSlot) {
        commits.unstored.report(reason, topic: groups[slot].qualifiedName)
    }

    /// Returns whether this node leads the topic, and will not hand over or stop.
    package func mayPerformRequests(_ slot: GroupSlot) -> Bool {
        groups[slot].acceptsProposals && !shard.isStopping && !topicSync.mayBeDeleted(slot)
    }

    /// Performs a batch of requests on the leader.
    ///
    /// The requests that do not fit into the turn return to the front of the outbox.
    func perform(requests batch: PublishBatch, _ slot: GroupSlot) {
        if case .peer(let node, let request) = batch.target {
            commits.sendForwardReply(to: node, request, .stored, "", [])
        }
        var rest = PublishBatch(order: batch.order, since: shard.now)
        (rest.isRequests, rest.wasSent) = (true, true)
        var isFirst = true
        batch.visitRequests { request in
            guard isFirst || rest.count == 0 && !shard.work.isExhausted else {
                return rest.append(request.encodable, connection: .nobody, ticket: 0)
            }
            isFirst = false
            shard.work.charge(bytes: request.payload.count + 4 * WorkMeter.step)
            requestHandler?.perform(request, slot)
        }
        guard rest.count > 0 else { return }
        var batches = [rest]
        while let later = outboxes[slot].batches.popFirst() { batches.append(later) }
        for waiting in batches { outboxes[slot].batches.append(waiting) }
        outboxes[slot].byteCount += rest.byteCount
        shard.work.charge(bytes: rest.byteCount + (rest.count + batches.count) * WorkMeter.step)
    }

    /// Refuses a batch of requests that no leader has performed.
    func refuse(requests batch: PublishBatch, _ slot: GroupSlot, isTopicDeleted: Bool = false) {
        batch.visitRequests {
            requestHandler?.refuse($0, in: groups[slot].account, isTopicDeleted: isTopicDeleted)
        }
    }

    /// Reports the requests of a forwarded batch that got no reply.
    func didLose(requests batch: PublishBatch, of group: GroupID) {
        guard let slot = groups.slotOfGroup[group] else { return }
        let account = groups[slot].account
        batch.visitRequests { requestHandler?.didLose($0, in: account) }
    }

    /// Returns the requests to send again from a forwarded batch that got no reply, if any.
    func repetition(of batch: PublishBatch) -> PublishBatch? {
        guard batch.isRequests else { return nil }
        var again = PublishBatch(order: batch.order, since: shard.now)
        (again.isRequests, again.wasSent) = (true, true)
        batch.visitRequests { request in
            guard let request = requestHandler?.repetition(of: request) else { return }
            again.append(request.encodable, connection: .nobody, ticket: 0)
        }
        return again.count > 0 ? again : nil
    }

    /// Adds a body to the outbox, or returns `false` if the outbox is full.
    private func enqueueUntracked(_ body: MessageBody, isRequest: Bool, _ slot: GroupSlot) -> Bool {
        let charge = shard.limits.outboxCharge(body.encodedLength)
        guard outboxes[slot].byteCount + charge <= shard.limits.outboxBytes else { return false }
        openBatch(slot, forRequests: isRequest)
        outboxes[slot].updateNewest { $0.append(body, connection: .nobody, ticket: 0) }
        groups.markDirty(slot)
        return true
    }
}

extension PublishBatch {
    fileprivate func visitRequests(_ visit: (LeaderRequest) -> Void) {
        bodies.withUnsafeBytes { bytes in
            visitBodies(in: bytes) { encoded in
                if let request = encoded.flatMap(LeaderRequest.init) { visit(request) }
            }
        }
    }
}
