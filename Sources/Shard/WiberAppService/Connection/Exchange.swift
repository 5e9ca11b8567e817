import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberCluster
import WiberFrontend
import WiberJetStream
import WiberJetStreamService
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberTransport

/// One request from its last byte to its response, and the broker's operations for it.
///
/// No closure of an exchange runs after its response, or after its connection has ended.
final class Exchange {
    /// A message that a topic has stored.
    struct Stored {
        var topic: ByteString
        var sequence = Sequence.zero
        var isDuplicate = false
        var isDelayed = false
        var isJob = false
        /// The UUID of the job, or of the first one for a duplicate, if its queue has `ids: uuid`.
        var jobID: JobUUID?
        /// Whether the job has taken the place of another.
        var isReplacement: Bool = false
        /// The new value of a counter, or the ``JobTally`` of a batch.
        var value: String?
        var stamp: LogicalTime?
    }

    typealias StoreResult = Result<Stored, Problem>

    /// A published message whose outcome is incomplete.
    private struct PendingStore {
        /// The connection's numbers of the publishes, of which each capturing topic has one.
        let numbers: Range<UInt64>
        let completion: (StoreResult) -> Void
        var missingCount: Int
        var result: StoreResult?
    }

    /// The time after which a publish is given up, although the broker answers it much sooner.
    private static let storeTime = Instant.Span.seconds(30)
    /// The time in which a topic's leader must answer, which includes an election.
    static let replyTime = Instant.Span.seconds(8)
    static let silence = Problem.unavailable("The topic's leader has not answered. Try again.")

    let head: RequestHead
    private let connection: AppConnection
    /// The time from which ``expire()`` has work.
    private(set) var deadline = Instant.distantFuture
    private(set) var isOver = false
    /// The stream, once its head is written.
    var stream: EventStream?
    /// The memory for messages that the request holds, in bytes.
    var heldBytes = 0
    /// Whether the request has sent a change that may take effect without a response.
    var hasSentChange = false
    /// Applies a change of the user's permissions.
    var permissionsChanged: (() -> Void)?
    /// Takes the jobs that a pull gets, but cannot pass to its client.
    var releaser: JobReleaser? { didSet { connection.releaser = releaser } }

    private var onDeadline: (() -> Void)?
    private var onReply: ((JetStreamReply) -> Void)?
    /// Grows with each pull that is sent or withdrawn, so that earlier replies are ignored.
    private var requestNumber = 0
    private var tickets: [RequestTicket] = []
    private var stores: [PendingStore] = []
    /// The step that ``setTimer(in:_:)`` has queued.
    private var timer: UInt64?

    init(_ head: RequestHead, on connection: AppConnection) {
        (self.head, self.connection) = (head, connection)
    }

    var client: RoutedClient { connection.client }
    var context: AppContext { connection.context }

    // MARK: Responses

    func respond(_ response: Response) {
        guard !isOver else { return }
        // A late outcome must not be taken for that of the next request.
        let closes = !stores.isEmpty
        release()
        connection.finish(response, to: head, closes: closes)
    }

    func fail(_ problem: Problem) {
        guard let stream else { return respond(context.writer.response(for: problem, to: head)) }
        release()
        client.write { stream.writeEnd(problem, into: &$0) }
        connection.close()
    }

    /// Runs `body`, and answers the request with the problem that it throws.
    func attempt(_ body: () throws(Problem) -> Void) {
        do { try body() } catch { fail(error) }
    }

    /// Ends the request because its connection closes, and calls no other component.
    func abort(_ cause: Problem, into output: inout [UInt8]) {
        if let stream {
            stream.writeEnd(cause, into: &output)
        } else {
            var problem = stores.isEmpty ? cause : Self.unknownOutcome
            if hasSentChange { problem = Problem(.unknown, cause.detail) }
            let response = context.writer.response(for: problem, to: head)
            context.writer.write(response, to: head, closes: true, into: &output)
        }
        releaser?.releaseCollected()
        release()
    }

    private func release() {
        (isOver, stream, permissionsChanged) = (true, nil, nil)
        (onDeadline, onReply, stores) = (nil, nil, [])
        for ticket in tickets { context.requester.cancel(ticket) }
        tickets = []
        cancelTimer()
    }

    // MARK: Time

    /// Calls `body` after `span`, up to a second late, unless another deadline replaces this one.
    func setDeadline(in span: Instant.Span, _ body: @escaping () -> Void) {
        guard !isOver else { return }
        (deadline, onDeadline) = (context.shard.now + span, body)
    }

    func expire() {
        deadline = .distantFuture
        onDeadline.take()?()
    }

    /// Calls `body` after exactly `span`, unless another timer replaces this one.
    func setTimer(in span: Instant.Span, _ body: @escaping () -> Void) {
        cancelTimer()
        guard !isOver else { return }
        var id: UInt64?
        id = context.steps.add(after: span, for: client.account) { [self] in
            if timer == id { body() }
        }
        timer = id
    }

    private func cancelTimer() { if let id = timer.take() { context.steps.cancel(id) } }

    /// Calls `body` outside of the current operation.
    func later(after pause: Instant.Span? = nil, _ body: @escaping () -> Void) {
        let step = { [self] in if !isOver { body() } }
        if let pause {
            context.steps.add(after: pause, for: client.account, step)
        } else {
            context.steps.add(for: client.account, step)
        }
    }

    // MARK: Topics

    /// Calls `body` once this node knows every topic that exists now.
    func whenTopicsAreCurrent(_ body: @escaping () throws(Problem) -> Void) {
        setDeadline(in: Self.storeTime) { [self] in fail(Self.silence) }
        context.lookups.lookUp { [self] result in
            later { [self] in
                switch result {
                case .current: attempt(body)
                case .busy(let text): fail(Problem(.overloaded, text))
                case .late(let text): fail(.unavailable(text))
                }
            }
        }
    }

    /// Returns the slot of the account's topic, as far as this node knows it.
    func slot(named name: [UInt8]) -> GroupSlot? {
        name.withUnsafeBytes { context.topics.slot(named: $0, in: client.account) }
    }

    /// Calls `body` with the slot of the account's topic, or with `nil` if there is no such topic.
    func withTopic(_ name: [UInt8], _ body: @escaping (GroupSlot?) throws(Problem) -> Void) {
        guard let slot = slot(named: name) else {
            return whenTopicsAreCurrent { [self] () throws(Problem) in try body(slot(named: name)) }
        }
        attempt { () throws(Problem) in try body(slot) }
    }

    /// The refusal of a message whose topic is closed or a standby; `nil` if there is no such topic.
    func inertRefusal(ofSubject subject: [UInt8]) -> Problem? {
        let state = context.meta.state
        return state.inertGroup(for: ByteString(bytes: subject), in: client.account)
            .flatMap(state.topic).map { Problem(.copy, $0.configuration.inertText) }
    }

    /// The reason why the consumers of a topic do not run; `nil` if it is active or missing.
    func inertRefusal(ofConsumersIn topic: [UInt8]) -> Problem? {
        guard let slot = slot(named: topic), context.groups.withSettings(slot, { $0.isInert })
        else { return nil }
        return .unavailable(context.groups[slot].configuration.inertText)
    }

    /// Whether a request to `subject` gets an answer although the account has no such topic.
    ///
    /// An import passes it to another account. The gate refuses it if the user may not send it,
    /// and must do so before the user learns which topics exist.
    func needsNoTopic(_ subject: [UInt8]) -> Bool { !mayPublish(subject) || isImported(subject) }

    func mayPublish(_ subject: [UInt8]) -> Bool {
        subject.withUnsafeBytes { client.permissions?.mayPublish(to: $0) != false }
    }

    func isImported(_ subject: [UInt8]) -> Bool {
        subject.withUnsafeBytes { context.frontend.routing.isImported($0, in: client.account) }
    }

    // MARK: Requests

    /// Prepares a request to the JetStream API, which ends after `patience`.
    func request(
        _ subject: [UInt8],
        _ payload: [UInt8],
        patience: Instant.Span? = replyTime
    ) -> NodeRequest {
        var request = NodeRequest(subject, payload, in: client.account, patience: patience)
        if isImported(subject) { request.topic = nil }
        return request
    }

    /// Sends a request as the client, whose permissions each copy must pass.
    ///
    /// Before a repetition, `check` can end the exchange.
    @discardableResult
    func send(
        _ request: NodeRequest,
        check: (() throws(Problem) -> Void)? = nil,
        then handler: @escaping (NodeRequest.Outcome) throws(Problem) -> Void
    ) -> RequestTicket? {
        guard !isOver else { return nil }
        if request.patience != nil { (deadline, onDeadline) = (.distantFuture, nil) }
        var sender: Requester.Sender = pass
        if let check {
            var isFirst: Bool = true
            sender = { [self] copy in
                if !isFirst { attempt(check) }
                isFirst = false
                return pass(copy)
            }
        }
        let ticket = context.requester.send(request, in: context.lane, via: sender) {
            [self] outcome in
            tickets.removeAll { $0.hasEnded }
            if !isOver { attempt { () throws(Problem) in try handler(outcome) } }
        }
        if !ticket.hasEnded { tickets.append(ticket) }
        return ticket
    }

    /// Passes a request through the gate, or ends the exchange and returns `false`.
    func pass(_ message: NATSPublish) -> Bool {
        if !isOver { attempt { () throws(Problem) in try admit(message) } }
        return !isOver
    }

    private func admit(_ message: NATSPublish) throws(Problem) {
        let outcome = Result { () throws(Refusal) in try client.request(message) }
        guard try outcome.mapError(Problem.init).get() else {
            throw Problem(.forbidden, "This account has no JetStream. Enable it for the account.")
        }
    }

    // MARK: Pulls

    /// Sends a pull, calls `each` with every reply, and ignores those to earlier pulls.
    func pull(
        _ subject: [UInt8],
        _ payload: [UInt8],
        each: @escaping (JetStreamReply) -> Void
    ) throws(Problem) {
        guard !isOver else { return }
        let reply = connection.inbox.begin(context.shard)
        onReply = each
        requestNumber += 1
        context.shard.work.charge(steps: 32)
        try subject.withUnsafeBytes { subject in
            reply.withUnsafeBytes { reply in
                payload.withUnsafeBytes { payload in
                    let message = NATSPublish(subject: subject, reply: reply, payload: payload)
                    return Result { () throws(Problem) in try admit(message) }
                }
            }
        }.get()
    }

    /// Withdraws the request of ``pull(_:_:each:)``, which the leader may still hold.
    func abandonPull() {
        (onReply, requestNumber) = (nil, requestNumber + 1)
        connection.inbox.abandon()
    }

    /// Takes a reply in the middle of routing.
    func receive(_ reply: JetStreamReply) {
        guard let handler = onReply else {
            releaser?.release(reply)
            return
        }
        heldBytes += reply.byteCount
        context.shard.work.charge(bytes: reply.byteCount)
        context.steps.add(for: client.account) { [self, number = requestNumber] in
            heldBytes -= reply.byteCount
            guard !isOver, number == requestNumber else {
                releaser?.release(reply)
                return
            }
            handler(reply)
        }
    }

    // MARK: Publishes

    /// Publishes a message, and calls `completion` once every topic that captures it has answered.
    ///
    /// `completion` must call no other component, except through ``later(after:_:)``.
    ///
    /// - Returns: `false` if no topic captures the subject, in which case nothing was published.
    func store(
        _ subject: [UInt8],
        headers: [UInt8],
        payload: UnsafeRawBufferPointer,
        completion: @escaping (StoreResult) -> Void
    ) throws(Problem) -> Bool {
        guard headers.count + payload.count <= client.payloadMax else {
            throw .tooLarge(client.payloadMax)
        }
        var headers: [UInt8] = headers
        if MessageFields.hasIdempotencyKey(head), context.meta.level >= .release05 {
            headers = RequestHash.adding(to: headers, subject: subject, payload: payload)
        }
        let outcome = subject.withUnsafeBytes { subject in
            headers.withUnsafeBytes { headers in
                let block = headers.isEmpty ? nil : headers
                let message = NATSPublish(subject: subject, headers: block, payload: payload)
                return Result { () throws(Refusal) in try client.store(message) }
            }
        }
        guard let numbers = try outcome.mapError(Problem.init).get() else { return false }
        try awaitStore(numbers, then: completion)
        return true
    }

    /// Calls `completion` with the outcome of one published message, of which several can be in flight.
    func awaitStore(
        _ numbers: Range<UInt64>,
        then completion: @escaping (StoreResult) -> Void
    ) throws(Problem) {
        guard !numbers.isEmpty else {
            let text = "The subject leads to a service of another account, and no topic stores it."
            throw Problem(502, "not_stored", text)
        }
        guard !isOver else { return }
        stores.append(
            PendingStore(numbers: numbers, completion: completion, missingCount: numbers.count)
        )
        setDeadline(in: Self.storeTime) { [self] in fail(Self.unknownOutcome) }
    }

    func didStore(_ run: StoredRun) {
        let start = Stored(topic: run.topic, isDelayed: run.isDelayed, isJob: run.isJob)
        for number in run.numbers {
            guard let index = stores.firstIndex(where: { $0.numbers.contains(number) }) else {
                continue
            }
            let own = Self.result(of: run.outcome, at: number - run.numbers.lowerBound, start)
            let result = Self.combined(stores[index].result, own)
            stores[index].result = result
            stores[index].missingCount -= 1
            if stores[index].missingCount == 0 { stores.remove(at: index).completion(result) }
        }
    }

    /// Returns the outcome of a message from those in two topics.
    private static func combined(_ earlier: StoreResult?, _ next: StoreResult) -> StoreResult {
        switch (earlier, next) {
        case (nil, _), (.failure?, .failure): next
        case (.success(let first)?, .success): .success(first)
        // One topic has stored the message, so a failure no longer means that none has.
        case (.success?, .failure(let problem)), (.failure(let problem)?, .success):
            .failure(Problem(.unknown, "Only one of two topics has the message. " + problem.detail))
        }
    }

    private static func result(
        of outcome: PublishReply,
        at offset: UInt64,
        _ start: Stored
    ) -> StoreResult {
        var stored = start
        switch outcome {
        case .stored(let first, _): stored.sequence = Sequence(first.rawValue &+ offset)
        case .duplicate(let first, _):
            stored.sequence = Sequence(first.rawValue &+ offset)
            stored.isDuplicate = true
        case .stamped(let sequence, let isDuplicate, let stamp):
            (stored.sequence, stored.isDuplicate, stored.stamp) = (sequence, isDuplicate, stamp)
        case .named(let sequence, let isDuplicate, let job, let stamp):
            stored.sequence = sequence
            stored.isDuplicate = isDuplicate
            stored.jobID = job
            stored.stamp = stamp
        case .valued(let sequence, let value, let stamp):
            (stored.sequence, stored.stamp) = (sequence, stamp)
            stored.isReplacement = value == JobTally.replacedValue
            if !stored.isReplacement { stored.value = value }
        case .rejected(.stepClosed, let text, _): return .failure(Problem(409, "step_closed", text))
        case .rejected(.workflowsFull, let text, _):
            return .failure(Problem(429, "workflows_full", text))
        case .rejected(.keyReused, let text, _): return .failure(reusedKey(refusal: text))
        case .rejected(let error, let text, _):
            return .failure(Problem(error == .notWaiting ? .conflict : .rejected, text))
        case .failed(.unknown, _, _), .failed(.storage, _, _): return .failure(unknownOutcome)
        case .failed(let code, let text, _): return .failure(Problem(code, text))
        }
        return .success(stored)
    }

    /// Keeps the position of a job, with which the refusal of a batch ends.
    private static func reusedKey(refusal: String) -> Problem {
        let position: String = refusal.lastIndex(of: "(").map { " \(refusal[$0...])" } ?? ""
        return Problem(
            422,
            "key_reused",
            "An earlier request had this Idempotency-Key with another subject or body. The message"
                + " was not stored. Give each message its own key.\(position)"
        )
    }

    private static let unknownOutcome = Problem(
        .unknown,
        "The message may or may not have been stored. Send it again with the same Idempotency-Key."
    )
}

extension Problem {
    /// Explains why the gate has not admitted a message.
    init(_ refusal: Refusal) {
        switch refusal {
        case .subject(let subject), .reply(let subject), .traceDestination(let subject):
            self = .needsPermission(toPublishTo: subject)
        case .discarded, .untraceable:
            self.init(409, "discarded", "A subject mapping has discarded the message.")
        }
    }

    static func needsPermission(toPublishTo subject: [UInt8]) -> Problem {
        let text =
            "This request needs the permission to publish to \(subject[...].shown). Ask an"
            + " administrator to allow it."
        return Problem(.forbidden, text)
    }

    /// A topic that the account does not have.
    static func noTopic(_ name: [UInt8]) -> Problem {
        let text =
            "Topic \(name[...].shown) does not exist in this cluster. Create it, or check its name."
        return Problem(.noTopic, text)
    }

    /// Refuses a name that would change the meaning of a request's subject.
    static func check(name: [UInt8], of kind: String) throws(Problem) {
        let isPlain: Bool = name.allSatisfy { byte in
            switch Unicode.Scalar(byte) {
            case ".", "*", ">", "/", "\\": false
            case _: byte > 0x20 && byte != 0x7f
            }
        }
        guard isPlain, name.count <= 255 else {
            throw .malformed(
                "Invalid \(kind) name: use up to 255 bytes without blanks or . * > / \\."
            )
        }
    }
}
