import WiberBase
import WiberConsumer
import WiberPeerProtocol
import WiberShardContext
import WiberSubject

/// Holds the messages of an external origin from their arrival until the log takes them.
///
/// It accepts nothing until the origin has shown that it continues the copy's position.
final class CopyIntake {
    /// The evidence that the first messages must give.
    struct Check {
        let identity: Timestamp
        /// The last message that the copy has, which the origin sends again.
        let anchor: OriginMark?
        /// Whether the origin may have deleted that message.
        let acceptsMissingAnchor: Bool
    }

    enum State {
        case checking
        case accepting
        /// The origin does not continue the position.
        case diverged
        /// A message was dropped for lack of memory, so no later one may be accepted.
        case overflowed
    }

    private let links: OriginLinks
    private let lineage: OriginLineage
    private let work: WorkMeter
    private let check: Check
    private let account: AccountName
    /// `nil` if all subjects are wanted.
    private let filters: PatternSet?

    /// The size at which a batch is complete, in bytes.
    private static let batchBytes = 256 << 10
    /// The bytes that are held even if the node's budget is used up, so that every copy advances.
    private static let guaranteedBytes = 64 << 10

    private var batches = RingBuffer<(reply: OriginReply, count: UInt64)>()
    private var open = (reply: OriginReply(request: 0), count: UInt64(0))
    /// Whether the open batch has messages, or moves the position.
    private var isOpenDue = false
    private(set) var state = State.checking
    /// The first sequence that the copy wants; zero until a start by time is found.
    private(set) var start: Sequence
    /// The sequence after the accepted messages.
    private(set) var next: Sequence
    /// The sequence before which the origin has no more messages for the copy.
    private(set) var examined: Sequence
    /// The bytes of the messages that wait, and of the batch that is being stored.
    private(set) var heldBytes = 0
    /// The number of messages that wait.
    private(set) var count: UInt64 = 0
    /// The number of messages that the origin has yet to send.
    var remaining: UInt64 = 0

    init(
        _ check: Check,
        _ target: CopyTarget,
        _ lineage: OriginLineage,
        _ links: OriginLinks,
        _ shard: ShardContext
    ) {
        (self.check, self.lineage, self.links) = (check, lineage, links)
        (work, account) = (shard.work, target.account)
        (start, next, examined) = (target.position.next, target.position.next, target.position.next)
        let patterns = target.rules.filters.map { Array($0.utf8) }
        filters = target.rules.copiesAll ? nil : PatternSet(patterns, seed: shard.random.next())
    }

    /// Whether the log has taken everything.
    var isEmpty: Bool { batches.isEmpty && !isOpenDue && heldBytes == 0 }

    /// The sequence of the message that must arrive again; `nil` once the check has ended.
    var awaited: Sequence? { state == .checking ? check.anchor?.sequence : nil }

    /// Accepts messages at once if there is nothing to check; `found` is a start by time.
    func begin(at found: Sequence) {
        if start == .zero { (start, next, examined) = (found, found, found) }
        if check.anchor == nil, state == .checking { confirm() }
    }

    // MARK: Input

    /// Takes the origin's next message, which may be one that the copy has.
    func add(_ message: Message) {
        var steps = 4
        defer { work.charge(steps: steps) }
        if let filters, let subject = message.body.subject, !filters.matches(subject, steps: &steps)
        {
            return pass(before: message.sequence.next, movesPosition: true)
        }
        if state == .checking, let anchor = check.anchor, message.sequence == anchor.sequence {
            if anchor.isSame(as: message) { confirm() } else { state = .diverged }
        }
        pass(before: message.sequence, movesPosition: false)
        guard state == .accepting, message.sequence >= next else { return }
        guard heldBytes < Self.guaranteedBytes || links.hasSpace(for: message.length, in: account)
        else {
            state = .overflowed
            return
        }
        let size = open.reply.messages.count
        open.reply.append(message)
        hold(open.reply.messages.count - size)
        (open.count, count, isOpenDue) = (open.count + 1, count + 1, true)
        (next, examined) = (message.sequence.next, message.sequence.next)
        lineage.didReceive(message)
        if open.reply.messages.count >= Self.batchBytes { closeBatch() }
    }

    /// Notes that the origin has no more wanted messages before `end`.
    ///
    /// A position that moves loses its anchor, so it stays unless the sequences matter.
    func pass(before end: Sequence, movesPosition: Bool) {
        if let awaited, end > awaited { giveUpAnchor() }
        guard state == .accepting else { return }
        examined = max(examined, end)
        if movesPosition, end > next { (next, isOpenDue) = (end, true) }
    }

    /// Ends the check without the message that it waits for.
    func giveUpAnchor() {
        guard state == .checking else { return }
        if check.acceptsMissingAnchor { confirm() } else { state = .diverged }
    }

    private func confirm() {
        invariant(state == .checking, "an origin is confirmed in the state \(state)")
        // The empty batch logs the identity.
        (state, isOpenDue) = (.accepting, true)
        lineage.didConfirm(check.identity)
    }

    // MARK: Output

    /// Returns the oldest batch, which stays charged until it is released.
    func take() -> OriginReply? {
        if batches.isEmpty, isOpenDue { closeBatch() }
        guard let batch = batches.popFirst() else { return nil }
        invariant(state == .accepting || state == .overflowed, "a batch in the state \(state)")
        invariant(batch.count <= count, "a batch has \(batch.count) of \(count) messages")
        count -= batch.count
        return batch.reply
    }

    func release(_ batch: OriginReply) { hold(-batch.messages.count) }

    /// Drops all messages, including the batch that is being stored.
    func discard() {
        (batches, open, isOpenDue, count) = (RingBuffer(), (OriginReply(request: 0), 0), false, 0)
        hold(-heldBytes)
    }

    private func closeBatch() {
        invariant(next <= examined, "position \(next) passes messages that may still arrive")
        open.reply.next = next
        batches.append(open)
        (open, isOpenDue) = ((OriginReply(request: 0), 0), false)
    }

    private func hold(_ bytes: Int) {
        heldBytes += bytes
        links.charge(bytes, to: account)
        if bytes > 0 { work.charge(bytes: bytes) }
    }
}
