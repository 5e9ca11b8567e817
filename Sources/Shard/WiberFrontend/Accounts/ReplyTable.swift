import WiberBase
import WiberShardContext

/// The requests that have crossed into another account, and where their replies must go.
///
/// A service sees only a random token, so it learns nothing about the requester's subjects and can
/// publish to no other. When the table is full, the requester with the most entries loses its oldest.
final class ReplyTable {
    /// The way back for the replies to one request.
    struct Entry {
        /// The account that may reply.
        let responder: AccountName
        /// The account and the subject to which replies go.
        let account: AccountName
        let subject: [UInt8]
        let allowsSeveral: Bool
        let deadline: Instant
        /// The requester's connection; `nil` if the node has sent the request.
        let owner: ConnectionID?

        fileprivate var byteCount: Int { 160 + subject.count }
    }

    private final class Requester {
        /// The tokens, oldest first, including some that have been answered.
        var tokens = RingBuffer<UInt64>()
        var count = 0
        var byteCount = 0
    }

    private let shard: ShardContext
    private let memory: ClientMemory
    /// The entries by the low bits of their tokens, because one large table would grow in one turn.
    private var entries = [[UInt64: Entry]](repeating: [:], count: 64)
    private(set) var count = 0
    private var requesters: [ConnectionID?: Requester] = [:]
    private var byteCount = 0
    /// The number of requests that were forgotten because the table was full.
    private(set) var evictedCount: UInt64 = 0

    init(_ shard: ShardContext, _ memory: ClientMemory) {
        self.shard = shard
        self.memory = memory
    }

    private func part(_ token: UInt64) -> Int { Int(token % UInt64(entries.count)) }

    /// The entry for a token, unless it has expired.
    subscript(token: UInt64) -> Entry? {
        entries[part(token)][token].flatMap { shard.now < $0.deadline ? $0 : nil }
    }

    /// Adds an entry within an eighth of `client_memory`, and returns its token.
    func add(_ entry: Entry) -> UInt64 {
        var token = shard.random.next()
        while entries[part(token)][token] != nil { token = shard.random.next() }
        if byteCount + entry.byteCount > memory.limit / 8 { evict() }
        let requester = requesters[entry.owner] ?? Requester()
        requesters[entry.owner] = requester
        if requester.tokens.count > 2 * requester.count + 64 { compact(requester) }
        entries[part(token)][token] = entry
        count += 1
        requester.tokens.append(token)
        charge(entry, to: requester, times: 1)
        return token
    }

    func remove(_ token: UInt64) {
        guard let entry = entries[part(token)].removeValue(forKey: token) else { return }
        count -= 1
        guard let requester = requesters[entry.owner] else { return }
        charge(entry, to: requester, times: -1)
    }

    /// Removes the expired entries, as far as they are the oldest of their requesters.
    func sweep() {
        for (owner, requester) in requesters {
            while let token = requester.tokens.first, self[token] == nil {
                requester.tokens.popFirst()
                remove(token)
                shard.work.charge(steps: 2)
            }
            if requester.tokens.isEmpty { requesters[owner] = nil }
        }
    }

    /// Frees a sixteenth of the table, so that the next search for the largest requesters is far off.
    private func evict() {
        shard.work.charge(steps: 8 * requesters.count)
        let target = byteCount - max(byteCount / 16, 1)
        let largest = requesters.sorted {
            ($0.value.byteCount, $0.key?.rawValue ?? 0) > (
                $1.value.byteCount, $1.key?.rawValue ?? 0
            )
        }
        for (_, requester) in largest {
            while byteCount > target, let token = requester.tokens.popFirst() {
                if self[token] != nil { evictedCount += 1 }
                remove(token)
                shard.work.charge(steps: 2)
            }
        }
    }

    private func compact(_ requester: Requester) {
        shard.work.charge(steps: requester.tokens.count)
        var kept = RingBuffer<UInt64>()
        while let token = requester.tokens.popFirst() {
            if entries[part(token)][token] != nil { kept.append(token) }
        }
        requester.tokens = kept
    }

    private func charge(_ entry: Entry, to requester: Requester, times sign: Int) {
        requester.count += sign
        requester.byteCount += sign * entry.byteCount
        byteCount += sign * entry.byteCount
        memory.chargeShared(sign * entry.byteCount)
    }
}
