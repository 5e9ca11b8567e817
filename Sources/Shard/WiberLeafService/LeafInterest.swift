import WiberBase
import WiberFrontend
import WiberPeerProtocol
import WiberShardContext

/// The interest of one account in the whole cluster, which its leaf node connections announce.
///
/// The connections share this table. Each sees it without the interest that came from its own
/// origin, so a connection needs no memory for each subject.
final class LeafInterest {
    /// The numbers of subscribers to one subject, or of workers in one queue group.
    private final class Entry {
        let interest: Interest
        /// The subscribers in this cluster, beyond its leaves, and beyond its hubs.
        var count = (own: 0, leaves: 0, hubs: 0)
        var byOrigin: [LeafOrigin: Int] = [:]

        init(_ interest: Interest) { self.interest = interest }

        /// Whether a connection announces the interest of leaves, and that of hubs.
        func scope(of link: LeafLink) -> (leaves: Bool, hubs: Bool) {
            // A loop can lead through any connection.
            guard !interest.subject.starts(with: LeafRules.loopPrefix) else { return (true, true) }
            return (!link.isIsolated, !link.isIsolated && !link.isSpoke)
        }

        func isSeen(_ origin: LeafOrigin?, by link: LeafLink) -> Bool {
            guard let origin else { return true }
            return origin != link.origin
                && (origin.isHub ? scope(of: link).hubs : scope(of: link).leaves)
        }

        func weight(for link: LeafLink) -> Int {
            let scope = scope(of: link)
            let isEchoCounted = link.isSpoke ? scope.hubs : scope.leaves
            return count.own + (scope.leaves ? count.leaves : 0) + (scope.hubs ? count.hubs : 0)
                - (isEchoCounted ? byOrigin[link.origin] ?? 0 : 0)
        }

        func add(_ change: Int, from origin: LeafOrigin?) {
            guard let origin else {
                count.own += change
                return
            }
            if origin.isHub { count.hubs += change } else { count.leaves += change }
            let left = (byOrigin[origin] ?? 0) + change
            byOrigin[origin] = left == 0 ? nil : left
        }
    }

    /// How far a new connection has announced the table.
    struct Walk {
        fileprivate var next = 0
        /// The slots from ``next`` on that have changed, and so have been announced already.
        fileprivate var changed: Set<Int> = []
    }

    /// The connections that announce the table.
    var links: [LeafLink] = []

    private let work: WorkMeter
    private var slots: [Interest: Int] = [:]
    private var entries: [Entry?] = []
    private var freeSlots: [Int] = []

    init(_ work: WorkMeter) { self.work = work }

    /// Whether a client or a node of this cluster has exactly this interest.
    func isOwn(_ interest: Interest) -> Bool {
        slots[interest].flatMap { entries[$0]?.count.own } ?? 0 > 0
    }

    /// Adds or removes subscribers, and writes the change to the connections that see it.
    ///
    /// Writing at once keeps the interest in a reply ahead of its request.
    func record(_ interest: Interest, from origin: LeafOrigin?, change: Int) {
        work.charge(steps: 8 + 2 * links.count)
        let slot = slots[interest] ?? insert(interest)
        guard let entry = entries[slot] else { return }
        for link in links where entry.isSeen(origin, by: link) {
            let weight = entry.weight(for: link)
            let isNew =
                slot >= link.walk?.next ?? .max && link.walk?.changed.insert(slot).inserted == true
            link.announce(interest, from: isNew ? 0 : weight, to: weight + change)
        }
        entry.add(change, from: origin)
        guard entry.count == (0, 0, 0) else { return }
        (slots[interest], entries[slot]) = (nil, nil)
        freeSlots.append(slot)
    }

    /// Announces the next part of the table, until the work meter reads `limit`.
    func continueWalk(of link: LeafLink, until limit: Int) {
        while let slot = link.walk?.next, work.used < limit, !link.isCongested {
            guard slot < entries.count else {
                link.walk = nil
                return
            }
            link.walk?.next += 1
            work.charge(steps: 2)
            guard link.walk?.changed.remove(slot) == nil, let entry = entries[slot] else {
                continue
            }
            link.announce(entry.interest, from: 0, to: entry.weight(for: link))
        }
    }

    private func insert(_ interest: Interest) -> Int {
        let slot = freeSlots.popLast() ?? entries.count
        if slot == entries.count { entries.append(nil) }
        (slots[interest], entries[slot]) = (slot, Entry(interest))
        return slot
    }
}
