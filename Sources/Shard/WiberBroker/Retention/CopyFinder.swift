import WiberBase
import WiberCluster
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Searches a topic for the copies of an erased message, as the topic's leader
/// (docs/design/segments.md#erasing-copies).
///
/// A request handles one page, so the leader keeps no position between requests.
final class CopyFinder {
    /// The result of one request, which travels as the text of the reply.
    struct Page {
        /// The first sequence that was not searched.
        var next: Sequence
        /// The end of the topic at the time of the request.
        let end: Sequence
        /// Whether the search has skipped a deleted message, which may have been a copy.
        var hasDeleted = false
        /// Whether a copy shows that a worker has reported an error for the message.
        var hasError = false
        var copies: [Sequence] = []
    }

    /// The limits of a page; the one for copies keeps the reply short.
    private static let pageMax = (chunks: 256, bytes: 1 << 20, copies: 64)

    private let shard: ShardContext
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let readIndex: ReadIndex
    private let commands: CommandRouter

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
        commands = lower.cluster.commands
    }

    /// Replies with the page that a step asks for, or refuses if a copy on it may not be erased.
    func find(_ step: ErasureStep, _ slot: GroupSlot, _ origin: CommandOrigin) {
        guard let key = step.argument.withUnsafeBytes({ try? CopyKey(encoded: $0) }) else {
            return commands.refuse(origin, .unsupported, "The search for copies is malformed.")
        }
        guard !shard.work.isExhausted else { return commands.answer(origin, .notNow) }
        let group = groups[slot].id
        readIndex.request(slot) { [unowned self] result in
            guard case .applied = result, let slot = groups.slotOfGroup[group] else {
                return commands.answer(origin, .notNow)
            }
            search(for: key, from: step.sequence, slot, origin)
        }
    }

    private func search(
        for key: CopyKey,
        from start: Sequence,
        _ slot: GroupSlot,
        _ origin: CommandOrigin
    ) {
        var page = Page(next: start, end: groups.contents(slot).nextSequence)
        var bytes = 0
        for _ in 0..<Self.pageMax.chunks {
            page.skipDeleted(in: groups.contents(slot))
            guard page.next < page.end, bytes < Self.pageMax.bytes,
                page.copies.count < Self.pageMax.copies
            else { break }
            switch groups.locate(of: page.next, slot, byteBudget: Self.pageMax.bytes) {
            case .chunk(let chunk): bytes += visit(chunk, key, &page, slot)
            case .plan(let plan):
                diskReads.read(plan, .trimmable) { [unowned self, page, id = groups[slot].id] in
                    guard let chunks = $0, let slot = groups.slotOfGroup[id] else {
                        return commands.answer(origin, .notNow)
                    }
                    var page = page
                    for chunk in chunks { visit(chunk, key, &page, slot) }
                    reply(page, from: start, slot, origin)
                }
                return
            case .gap, .end: return commands.answer(origin, .notNow)  // It is being repaired.
            }
        }
        reply(page, from: start, slot, origin)
    }

    /// Extends a page by the messages of a chunk that continue it, and returns the chunk's size.
    @discardableResult
    private func visit(_ chunk: Chunk, _ key: CopyKey, _ page: inout Page, _ slot: GroupSlot) -> Int
    {
        let (contents, name) = (groups.contents(slot), groups[slot].configuration.name)
        contents.forEachRetained(in: chunk, from: page.next) { message in
            page.skipDeleted(in: contents)
            guard message.sequence == page.next, page.next < page.end,
                page.copies.count < Self.pageMax.copies
            else { return false }
            if key.matches(message, in: name, shard.digester) {
                page.copies.append(page.next)
                if CopyTrail.showsError(message.body) { page.hasError = true }
            }
            page.next = page.next.next
            return true
        }
        shard.work.charge(bytes: chunk.bytes.count)
        shard.work.charge(steps: Int(chunk.header.count))
        return chunk.bytes.count
    }

    private func reply(
        _ page: Page,
        from start: Sequence,
        _ slot: GroupSlot,
        _ origin: CommandOrigin
    ) {
        guard page.next > start || start >= page.end else {
            return commands.answer(origin, .notNow)
        }
        for sequence in page.copies {
            guard let cause = groups[slot].refusal(of: .erase(sequence)) else { continue }
            return commands.refuse(origin, cause.code, cause.text)
        }
        commands.answer(origin, .done, text: page.text)
    }
}

extension CopyFinder.Page {
    init?(text: String) {
        let numbers = text.utf8.split(separator: UInt8(ascii: " ")).compactMap {
            UInt64(String(decoding: $0, as: UTF8.self))
        }
        guard numbers.count >= 4 else { return nil }
        self.init(
            next: Sequence(numbers[0]),
            end: Sequence(numbers[1]),
            hasDeleted: numbers[2] != 0,
            hasError: numbers[3] != 0,
            copies: numbers.dropFirst(4).map { Sequence($0) }
        )
    }

    fileprivate var text: String {
        let head: [UInt64] = [next.rawValue, end.rawValue, hasDeleted ? 1 : 0, hasError ? 1 : 0]
        return (head + copies.map(\.rawValue)).map { String($0) }.joined(separator: " ")
    }

    fileprivate mutating func skipDeleted(in contents: TopicContents) {
        let kept = min(end, contents.firstKept(from: next))
        if kept > next { (next, hasDeleted) = (kept, true) }
    }
}
