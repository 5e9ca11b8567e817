import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberJetStream
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTopic

/// Answers `STREAM.REDRIVE` on the leader of a dead-letter topic (decision 37).
///
/// Each letter is appended to its own topic, and deleted here only once that copy is committed. A
/// request handles one page, so the node keeps no position between requests.
///
/// The copy of a job has a fence, so that it cannot arrive after a cancel or a purge. The lease is
/// this node's term as the leader of the dead letters (decision 126).
final class Redriver {
    /// The work for one request.
    private final class Page {
        let request: APIRequest
        let query: RedriveRequest
        /// The dead-letter topic.
        let group: GroupID
        /// The term in which a majority has confirmed this node as that topic's leader.
        let term: UInt64
        /// The queue's epoch, if its leader has refused a fence in this round.
        var newEpoch: UInt64?
        var rounds = 1
        var response = RedriveResponse()
        /// The first sequence that has not been looked at.
        var position: Sequence
        var used = (letters: 0, chunks: 0, bytes: 0)
        /// The number of letters in progress, plus one while the search goes on.
        var unfinished = 1

        init(_ request: APIRequest, _ query: RedriveRequest, _ group: GroupID, term: UInt64) {
            self.request = request
            self.query = query
            self.group = group
            self.term = term
            position = Sequence(query.start)
            response.end = min(request.horizon.rawValue, query.end == 0 ? .max : query.end)
        }

        var isAtLimit: Bool { query.limit > 0 && used.letters >= query.limit }
        var isAtEnd: Bool { position.rawValue >= response.end }
        var isFull: Bool {
            isAtLimit || used.letters >= 128 || used.chunks >= 128 || used.bytes >= 2 << 20
        }

        func fail(_ problem: String) { if response.problem.isEmpty { response.problem = problem } }
    }

    private static let pagesMax = 16
    private static let roundsMax = 4
    private static let leaderChanged = "The leader of the dead-letter topic has changed."

    private let groups: GroupTable
    private let readIndex: ReadIndex
    private let commands: CommandRouter
    private let messages: MessageReader
    private let publisher: InternalPublisher
    private let responder: Responder
    private let queue: CommandThrottle

    private var pageCount = 0
    /// The letters that are being sent back, with the number of requests that send each.
    private var moving: [GroupID: [Sequence: Int]] = [:]
    /// The number of copies of jobs whose outcome has stayed unknown.
    private var attempt: UInt64 = 0
    /// The epoch of each dead-letter topic's queue, which a read index has followed.
    private var epochs: [GroupID: UInt64] = [:]

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ queue: CommandThrottle) {
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
        commands = lower.cluster.commands
        messages = lower.broker.messages
        publisher = lower.broker.internalPublisher
        self.responder = responder
        self.queue = queue
    }

    func begin(_ request: APIRequest, _ query: RedriveRequest, _ slot: GroupSlot) throws(APIError) {
        let topic = groups[slot].configuration
        guard query.topic != topic.name else { throw .badRequest }
        guard !topic.isInert else { throw APIError(400, 10_003, topic.inertText) }
        guard !topic.stream.deniesDelete, topic.keepFrom == nil else {
            let text =
                "topic \(topic.name) is sealed, denies deletes or has a retention hold, so its dead"
                + " letters cannot be sent back"
            throw APIError(400, 10_003, text)
        }
        guard pageCount < Self.pagesMax else { throw .tooManyRequests }
        pageCount += 1
        search(Page(request, query, groups[slot].id, term: token(slot).lease))
    }

    /// Returns a token above those of all interrupted copies, as the leader of a dead-letter topic.
    func token(_ slot: GroupSlot) -> Fence.Token {
        Fence.Token(lease: groups[slot].raft?.currentTerm.rawValue ?? 0, attempt: attempt)
    }

    // MARK: Finding letters

    private func search(_ page: Page) {
        guard let slot = groups.slotOfGroup[page.group], groups[slot].isLeader,
            token(slot).lease == page.term
        else {
            page.fail(Self.leaderChanged)
            return finishOne(of: page)
        }
        if !page.isAtEnd {
            page.position = groups.withTopic(slot) { $0.firstKept(from: page.position) }
        }
        guard !page.isAtEnd, !page.isFull, page.response.problem.isEmpty else {
            return finishOne(of: page)
        }
        messages.find(.at(page.position), slot) { [unowned self] result in
            switch (result, groups.slotOfGroup[page.group]) {
            case (.found(let chunk, _), let slot?): visit(chunk, page, slot)
            case (.missing, _), (_, nil): page.position = page.position.next
            case (.failed, _): page.fail("Dead letter \(page.position) could not be read.")
            }
            page.used.chunks += 1
            search(page)
        }
    }

    private func visit(_ chunk: Chunk, _ page: Page, _ slot: GroupSlot) {
        let (query, ownSubject) = (page.query, groups[slot].ownSubject)
        // After a restore under another name, the IDs of dead jobs still have the old one.
        let topic = groups[slot].configuration
        let isOfQueue =
            topic.stream.queue?.part == .dead && topic.queueName == query.topic
            && query.consumer == JobQueue.consumerName
        var stop = chunk.header.nextSequence
        groups.contents(slot).forEachRetained(in: chunk, from: page.position) { message in
            guard message.sequence.rawValue < page.response.end, !page.isFull else {
                stop = message.sequence
                return false
            }
            page.used.bytes += message.length
            guard groups.withTopic(slot, { $0.isLive(message.sequence) }),
                isOfQueue
                    || DeadLetterID.isLetter(
                        message.body,
                        topic: query.topic,
                        consumer: query.consumer
                    )
            else { return true }
            let subject = message.body.subject.map { Array($0) } ?? ownSubject
            guard subject.withUnsafeBytes(query.selects) else { return true }
            if subject.withUnsafeBytes(query.reachesConsumer) {
                sendBack(message, subject: subject, isJob: isOfQueue, page)
            } else {
                page.response.skipped += 1
            }
            return true
        }
        page.position = stop
    }

    // MARK: Moving a letter

    /// Whether a letter is being sent back, so that deleting it would not end its job.
    func isMoving(_ sequence: Sequence, of group: GroupID) -> Bool {
        moving[group]?[sequence] != nil
    }

    private func finishMove(_ sequence: Sequence, _ page: Page) {
        let others = (moving[page.group]?[sequence] ?? 1) - 1
        moving[page.group]?[sequence] = others > 0 ? others : nil
        if moving[page.group]?.isEmpty == true { moving[page.group] = nil }
        finishOne(of: page)
    }

    private func sendBack(_ letter: Message, subject: [UInt8], isJob: Bool, _ page: Page) {
        let (query, sequence) = (page.query, letter.sequence)
        guard let origin = groups.slot(named: query.topic.utf8, in: page.request.account) else {
            return page.fail("Topic \(query.topic) does not exist.")
        }
        page.used.letters += 1
        page.unfinished += 1
        moving[page.group, default: [:]][sequence, default: 0] += 1
        publisher.withCopy(
            of: letter.body,
            subject: subject,
            headers: DeadLetterHeaders.redriven(letter.body),
            id: DeadLetterID.redrive(
                of: letter,
                in: page.group,
                named: page.request.stream,
                topic: query.topic,
                consumer: query.consumer
            ),
            origin
        ) { copy in
            if isJob { return send(job: copy, of: sequence, to: origin, page) }
            publisher.publish(copy, origin) { [unowned self] outcome in
                switch outcome {
                case .stored: remove(sequence, page)
                case .failed(let code, let text): failMove(sequence, code, text, page)
                }
            }
        }
    }

    private func send(job: MessageBody, of sequence: Sequence, to origin: GroupSlot, _ page: Page) {
        var batch = BatchEnvelope(isAtomic: false)
        batch.append(job)
        let fence = Fence(
            resource: page.group.rawValue,
            token: Fence.Token(lease: page.term, attempt: attempt),
            epoch: epochs[page.group] ?? 0
        )
        publisher.publish(batch, behind: fence, origin) { [unowned self] outcome in
            switch outcome {
            case .stored: remove(sequence, page)
            case .fenced(let epoch):
                page.newEpoch = epoch
                finishMove(sequence, page)
            case .failed(let code, let text):
                if code == .unknown { attempt += 1 }
                failMove(sequence, code, text, page)
            }
        }
    }

    private func failMove(_ sequence: Sequence, _ code: ErrorCode, _ text: String, _ page: Page) {
        let detail = code == .unknown ? "Its leader has changed." : text
        page.fail("Topic \(page.query.topic) did not confirm dead letter \(sequence): \(detail)")
        finishMove(sequence, page)
    }

    private func remove(_ sequence: Sequence, _ page: Page) {
        queue.submit(for: page.request.account) { [commands] token in
            commands.begin(token, TopicCommand.remove(sequence).encoded, page.group)
        } completion: { [unowned self] outcome in
            let problem = "Dead letter \(sequence) was sent back, but could not be deleted"
            switch outcome {
            case .done: page.response.redriven += 1
            case .refused where isGone(sequence, page): page.response.redriven += 1
            case .refused(let text): page.fail("\(problem): \(text)")
            case .failed(let error): page.fail("\(problem): \(error.text).")
            }
            finishMove(sequence, page)
        }
    }

    /// Returns whether a letter no longer exists, as after another redrive at the same time.
    private func isGone(_ sequence: Sequence, _ page: Page) -> Bool {
        guard let slot = groups.slotOfGroup[page.group] else { return true }
        return groups[slot].isLeader && !groups.withTopic(slot) { $0.isLive(sequence) }
    }

    /// Searches a page again, once this node knows of all cancels from before `epoch`.
    private func restart(_ page: Page, in epoch: UInt64, _ slot: GroupSlot) {
        // The page has no place meanwhile, because a read never ends if its replica is deleted.
        readIndex.request(slot) { [unowned self] result in
            if case .applied = result {
                epochs = epochs.filter { groups.slotOfGroup[$0.key] != nil }
                epochs[page.group] = epoch
            } else {
                page.fail(Self.leaderChanged)
            }
            pageCount += 1
            page.rounds += 1
            page.unfinished = 1
            page.position = Sequence(page.query.start)
            page.used = (Int(page.response.redriven), 0, 0)
            page.response.skipped = 0
            search(page)
        }
    }

    private func finishOne(of page: Page) {
        page.unfinished -= 1
        guard page.unfinished == 0 else { return }
        pageCount -= 1
        if let epoch = page.newEpoch.take(), page.response.problem.isEmpty {
            if page.rounds < Self.roundsMax, let slot = groups.slotOfGroup[page.group],
                groups[slot].isLeader
            {
                return restart(page, in: epoch, slot)
            }
            page.fail("A leader of queue \(page.query.topic) has changed.")
        }
        if page.response.problem.isEmpty, !page.isAtEnd, !page.isAtLimit {
            page.response.next = page.position.rawValue
        }
        responder.respond(to: page.request) {
            RedriveResponse.table.write(page.response, into: &$0)
        }
    }
}
