import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberShardContext
import WiberSubject

/// The interest and the messages that arrive on a leaf node connection.
extension LeafService {
    // MARK: Interest

    func receive(
        interestIn subject: UnsafeRawBufferPointer,
        queue: UnsafeRawBufferPointer?,
        weight: Int,
        on link: LeafLink
    ) {
        let interest = Interest(
            subject: Array(subject),
            queue: queue.map { Array($0) },
            account: link.account
        )
        shard.work.charge(steps: 8 + 4 * link.rules.cost)
        if weight > 0, subject.starts(with: LeafRules.loopPrefix),
            accounts[link.account].interest.isOwn(interest)
        {
            return reportLoop(link)
        }
        if weight > 0, !link.isSpoke, link.account == shard.accounts.system,
            subject.starts(with: "$NRG.".utf8),
            link.peer.domain == shard.configuration.jetStream.domain
        {
            return refuseExtension(link)
        }
        guard Subject.isValid(subject), link.rules.accepts(interest.subject) else { return }
        guard link.state == .active else {
            link.waiting.set(interest, weight: weight)
            if !link.routed.admit(subscriptionCount: link.waiting.count) {
                refuseSubscriptions(of: link)
            }
            return
        }
        if !link.waiting.isEmpty { link.waiting.set(interest, weight: 0) }
        subscribe(link, to: interest, weight: weight)
        link.routed.pauseIfLinksAreFull()
    }

    /// Adds, changes or removes the subscription for the other server's subscribers.
    func subscribe(_ link: LeafLink, to interest: Interest, weight: Int) {
        if !link.routed.setInterest(interest, weight: weight) { refuseSubscriptions(of: link) }
    }

    /// Closes a connection with too many subscriptions, which would otherwise miss messages.
    private func refuseSubscriptions(of link: LeafLink) {
        let text = "The other server has too many subscriptions. Raise max_subscriptions."
        link.fail(.subscriptions, "maximum subscriptions exceeded", text)
    }

    private func reportLoop(_ link: LeafLink) {
        counters.loops += 1
        link.remote?.waitsLong = true
        link.fail(
            .protocolViolation,
            "Loop detected for leafnode account=\"\(link.account)\"",
            "The leaf node connections form a loop. Remove one of them."
        )
    }

    // MARK: Messages

    func receive(_ message: LeafMessage, on link: LeafLink) {
        counters.received += 1
        let subject = message.target ?? message.publish.subject
        shard.work.charge(steps: link.rules.cost)
        shard.work.charge(formatted: message.queues.count)
        // The sender of a mapped message cannot know the queue groups of the new subject.
        let isForAll = message.queues.isEmpty && link.routed.isMapped(subject)
        link.addressedQueues =
            isForAll ? nil : message.queues.isEmpty ? [] : Set(message.queueNames)
        // The other server would take an error for its own, and close the connection.
        do { try link.routed.publish(message.publish, by: message.target) } catch {
            counters.dropped += 1
        }
    }
}
