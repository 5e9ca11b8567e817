package import WiberBase
import WiberClientProtocols
import WiberPeerProtocol

/// A subject of an account, and the queue group if there is one.
package struct Interest: Hashable, Comparable {
    package let subject: [UInt8]
    package let queue: [UInt8]?
    package let account: AccountName

    package init(subject: [UInt8], queue: [UInt8]?, account: AccountName) {
        (self.subject, self.queue, self.account) = (subject, queue, account)
    }

    /// An estimate of the memory that a client's subscription uses, in bytes.
    ///
    /// A subject with a wildcard also takes a node of the trie for each of its tokens.
    func memoryBytes(sid: [UInt8]) -> Int {
        let hasWildcard = subject.contains { $0 == UInt8(ascii: "*") || $0 == UInt8(ascii: ">") }
        let tokens = hasWildcard ? subject.count { $0 == UInt8(ascii: ".") } : 0
        return 352 + 2 * subject.count + (queue.map { 128 + 2 * $0.count } ?? 0) + sid.count
            + 128 * tokens
    }

    /// Whether only the nodes of this cluster use the subject.
    package var isPrivate: Bool { subject.withUnsafeBytes(NATSReserved.isPrivate) }

    /// The subject and the queue group, by which a leaf node connection names its subscription.
    var key: [UInt8] { queue.map { subject + [0x20] + $0 } ?? subject }

    /// The announcement of a new subscription, or of one that has ended, to the other nodes.
    func change(isWanted: Bool) -> InterestChange {
        InterestChange(isWanted: isWanted, subject: subject, queue: queue, in: account)
    }

    package static func < (one: Interest, other: Interest) -> Bool {
        guard one.account == other.account else { return one.account < other.account }
        if one.subject != other.subject {
            return one.subject.lexicographicallyPrecedes(other.subject)
        }
        return (one.queue ?? []).lexicographicallyPrecedes(other.queue ?? [])
    }
}
