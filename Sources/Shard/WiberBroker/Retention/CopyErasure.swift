import WiberBase
import WiberCluster
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Erases one message with its dead letters, its redriven forms and MQTT's copies
/// (docs/design/segments.md#erasing-copies).
///
/// A pass searches each topic, and then erases the copies and the deleted messages there. The named
/// message follows the first pass, so a command that is interrupted finds the same copies again.
/// Later passes search only new messages, because a consumer or a redrive may have made a copy
/// meanwhile.
final class CopyErasure {
    /// The command that an erasure carries out.
    struct Request {
        let group: GroupID
        let sequence: Sequence
        let account: AccountName
        let trail: CopyTrail
        let key: CopyKey
        /// The caller's rules; `nil` if the caller may delete in every topic of the account.
        let grant: PublishGrant?
    }

    /// The topics that may keep a copy, and whether a copy has shown a worker's error.
    typealias Rest = (skipped: [ByteString], hasError: Bool)

    /// Receives the data that may remain, or the reason why the erasure is incomplete.
    typealias Completion = (Result<Rest, CommandRefusal>) -> Void

    private static let passesMax = 8

    private let shard: ShardContext
    private let groups: GroupTable
    private let commands: CommandRouter
    private let request: Request
    private let completion: Completion

    /// The first sequence of each topic that was not searched.
    private var positions: [GroupID: Sequence] = [:]
    /// The topics that this pass has yet to search.
    private var searches: [GroupID] = []
    /// The erasures that this pass has yet to send.
    private var erasures: [(group: GroupID, step: ErasureStep)] = []
    private var passCount = 0
    private var hasFoundCopy = false
    private var hasFoundError = false
    private var skipped: Set<ByteString> = []

    init(_ request: Request, _ lower: BrokerDependencies, completion: @escaping Completion) {
        shard = lower.shard
        groups = lower.replicas.groups
        commands = lower.cluster.commands
        self.request = request
        self.completion = completion
    }

    /// Starts the next pass.
    func beginPass() {
        guard let slot = groups.slotOfGroup[request.group] else {
            return completion(.failure(.topicDeleted))
        }
        let places = CopyPlaces(of: request.trail, in: slot, groups)
        skipped.formUnion(places.skipped)
        (searches, hasFoundCopy, passCount) = (places.searched, false, passCount + 1)
        advance()
    }

    private func advance() {
        if let group = searches.popLast() { return search(group, until: nil) }
        if let (group, step) = erasures.popLast() {
            return send(step, to: group) { [self] _ in advance() }
        }
        if passCount == 1 { return eraseNamedMessage() }
        guard hasFoundCopy else { return completion(.success((skipped.sorted(), hasFoundError))) }
        guard passCount >= Self.passesMax else { return beginPass() }
        fail(.overloaded, in: request.group, "A redrive keeps making copies. Stop it first.")
    }

    // MARK: Searching

    /// Searches the next page of a topic; `end` is the topic's end at the first page of this pass.
    private func search(_ group: GroupID, until end: Sequence?) {
        let original = request.key.original
        // After a restore or a failover, another topic can have the original's former group.
        let name = groups.slotOfGroup[group].map { groups[$0].configuration.name }
        let followsOriginal =
            name == original.topic && original.time != .zero && request.key.publish == nil
        let start = positions[group] ?? (followsOriginal ? original.sequence : Sequence(1))
        send(ErasureStep(.find, start, argument: request.key.encoded), to: group) { [self] text in
            guard let slot = groups.slotOfGroup[group] else { return advance() }
            guard let page = CopyFinder.Page(text: text) else {
                return fail(.unknown, in: group, "The topic's leader did not search it.")
            }
            let copies = page.copies.filter { group != request.group || $0 != request.sequence }
            let subject = Endpoint.messageDelete.subject(groups[slot].configuration.name)
            guard copies.isEmpty || request.grant?.permits(subject) != false else {
                let reason =
                    "This user may not publish to \(subject). Ask an administrator to allow it."
                return fail(.forbidden, in: group, reason)
            }
            positions[group] = page.next
            hasFoundCopy = hasFoundCopy || !copies.isEmpty
            hasFoundError = hasFoundError || page.hasError
            erasures += copies.map { (group, ErasureStep(.single, $0)) }
            if page.hasDeleted { addDeleted(from: start, slot) }
            let end = end ?? page.end
            if page.next < end { search(group, until: end) } else { advance() }
        }
    }

    /// Plans the erasure of a topic's deleted messages, which cannot be read.
    private func addDeleted(from start: Sequence, _ slot: GroupSlot) {
        let group = groups[slot].id
        if groups[slot].configuration.stream.isSealed {
            skipped.insert(groups[slot].configuration.name)
        } else if !erasures.contains(where: { $0.group == group && $0.step.kind == .deleted }) {
            erasures.append((group, ErasureStep(.deleted, start)))
        }
    }

    // MARK: Sending commands

    private func eraseNamedMessage() {
        begin(ErasureStep(.single, request.sequence), in: request.group) { [self] outcome in
            guard case .failed(let code, let text) = outcome else { return beginPass() }
            completion(.failure(CommandRefusal(code, text)))
        }
    }

    /// Calls `next` with the text of the reply, unless the step fails; a deleted topic has no copy.
    private func send(_ step: ErasureStep, to group: GroupID, then next: @escaping (String) -> Void)
    {
        begin(step, in: group) { [self] outcome in
            if case .doneWithWarning(let text) = outcome { return next(text) }
            guard case .failed(let code, let reason) = outcome, code != .noTopic else {
                return next("")
            }
            fail(code, in: group, reason)
        }
    }

    private func begin(
        _ step: ErasureStep,
        in group: GroupID,
        completion: @escaping (AdminOutcome) -> Void
    ) {
        let token = shard.commandToken { completion($0) }
        commands.beginDeletion(token, TopicCommand.erasureStep(step).encoded, group)
    }

    private func fail(_ code: ErrorCode, in group: GroupID, _ reason: String) {
        let name = groups.slotOfGroup[group].map { groups[$0].configuration.name } ?? ""
        let problem =
            passCount == 1
            ? "The message was not erased, because its copies in topic \(name) could not be erased"
                + " first."
            : "The message was erased, but topic \(name) may have a new copy."
        let text = "\(problem) Remove the cause, and run `wiber topic rmm --erase` again."
        completion(.failure(CommandRefusal(code, "\(text) Reason: \(reason)")))
    }
}
