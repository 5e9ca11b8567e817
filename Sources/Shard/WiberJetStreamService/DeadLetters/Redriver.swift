import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Answers `STREAM.REDRIVE` on the leader of a dead-letter topic
/// (docs/design/consumers.md#copying-dead-messages).
///
/// Each letter is appended to its own topic, as a `RedrivenCopy` unless that is a work queue. It is
/// deleted here only once that copy is committed. A request handles one page, so the node keeps no
/// position between requests.
final class Redriver {
    /// The work for one request.
    private final class Page {
        let request: APIRequest
        let query: RedriveRequest
        /// The dead-letter topic.
        let group: GroupID
        var response = RedriveResponse()
        /// The first sequence that has not been looked at.
        var position: Sequence
        var used = (letters: 0, chunks: 0, bytes: 0)
        /// The number of letters in progress, plus one while the search goes on.
        var unfinished = 1

        init(_ request: APIRequest, _ query: RedriveRequest, _ group: GroupID) {
            self.request = request
            self.query = query
            self.group = group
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
    private static let leaderChanged = "The leader of the dead-letter topic has changed."

    private let groups: GroupTable
    private let meta: MetaStore
    private let commands: CommandRouter
    private let messages: MessageReader
    private let publisher: InternalPublisher
    private let responder: Responder
    private let queue: CommandThrottle

    private var pageCount = 0

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ queue: CommandThrottle) {
        groups = lower.replicas.groups
        meta = lower.cluster.meta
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
        search(Page(request, query, groups[slot].id))
    }

    // MARK: Finding letters

    private func search(_ page: Page) {
        guard let slot = groups.slotOfGroup[page.group], groups[slot].isLeader else {
            page.fail(Self.leaderChanged)
            return finishOne(of: page)
        }
        if !page.isAtEnd {
            page.position = groups.withTopic(slot) { $0.firstKept(from: page.position) }
        }
        guard !page.isAtEnd, !page.isFull, page.response.problem.isEmpty else {
            return finishOne(of: page)
        }
        messages.find(.at(page.position), slot, readsAhead: true) { [unowned self] result in
            switch (result, groups.slotOfGroup[page.group]) {
            case (.found(let cursor, _), let slot?): visit(cursor, page, slot)
            case (.missing, _), (_, nil): page.position = page.position.next
            case (.failed, _): page.fail("Dead letter \(page.position) could not be read.")
            }
            page.used.chunks += 1
            search(page)
        }
    }

    /// Visits the messages from the page's position on, as far as the cursor reaches.
    private func visit(_ found: MessageCursor, _ page: Page, _ slot: GroupSlot) {
        var cursor: MessageCursor = found
        while cursor.contains(page.position), !page.isAtEnd, !page.isFull {
            cursor.move(to: page.position)
            cursor.withMessage(of: slot, in: groups) { visit($0, page, slot) }
            page.position = page.position.next
        }
    }

    private func visit(_ message: Message, _ page: Page, _ slot: GroupSlot) {
        let query: RedriveRequest = page.query
        page.used.bytes += message.length
        guard groups.withTopic(slot, { $0.isLive(message.sequence) }),
            !RedrivenCopy.isCopy(message.body),
            DeadLetterID.isLetter(message.body, topic: query.topic, consumer: query.consumer)
        else { return }
        let subject: [UInt8] = message.body.subject.map { Array($0) } ?? groups[slot].ownSubject
        guard subject.withUnsafeBytes(query.selects) else { return }
        if subject.withUnsafeBytes(query.reachesConsumer) {
            sendBack(message, subject: subject, page)
        } else {
            page.response.skipped += 1
        }
    }

    // MARK: Moving a letter

    private func sendBack(_ letter: Message, subject: [UInt8], _ page: Page) {
        let (query, sequence) = (page.query, letter.sequence)
        guard let origin = groups.slot(named: query.topic.utf8, in: page.request.account) else {
            return page.fail("Topic \(query.topic) does not exist.")
        }
        page.used.letters += 1
        page.unfinished += 1
        var id: [UInt8] = DeadLetterID.redrive(
            of: letter,
            in: page.group,
            named: page.request.stream,
            topic: query.topic,
            consumer: query.consumer
        )
        var stored: [UInt8] = subject
        // A work queue has deleted the original, and gives each subject to one consumer.
        if groups[origin].configuration.stream.retentionPolicy != .workQueue,
            meta.level >= .release05
        {
            id += RedrivenCopy.idEnd(subject: subject)
            stored = RedrivenCopy.subject(for: query.consumer, letterTime: letter.time)
        }
        publisher.publish(
            copyOf: letter.body,
            subject: stored,
            headers: DeadLetterHeaders.redriven(letter.body),
            id: id,
            origin
        ) { [unowned self] outcome in
            switch outcome {
            case .stored: remove(sequence, page)
            case .failed(let code, let text): failMove(sequence, code, text, page)
            }
        }
    }

    private func failMove(_ sequence: Sequence, _ code: ErrorCode, _ text: String, _ page: Page) {
        let detail = code == .unknown ? "Its leader has changed." : text
        page.fail("Topic \(page.query.topic) did not confirm dead letter \(sequence): \(detail)")
        finishOne(of: page)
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
            finishOne(of: page)
        }
    }

    /// Returns whether a letter no longer exists, as after another redrive at the same time.
    private func isGone(_ sequence: Sequence, _ page: Page) -> Bool {
        guard let slot = groups.slotOfGroup[page.group] else { return true }
        return groups[slot].isLeader && !groups.withTopic(slot) { $0.isLive(sequence) }
    }

    private func finishOne(of page: Page) {
        page.unfinished -= 1
        guard page.unfinished == 0 else { return }
        pageCount -= 1
        if page.response.problem.isEmpty, !page.isAtEnd, !page.isAtLimit {
            page.response.next = page.position.rawValue
        }
        responder.respond(to: page.request) {
            RedriveResponse.table.write(page.response, into: &$0)
        }
    }
}
