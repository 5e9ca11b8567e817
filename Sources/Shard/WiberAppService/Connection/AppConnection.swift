import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberFrontend
import WiberJetStream
import WiberSQS
import WiberShardContext
import WiberTransport

/// Reads the requests of one connection, and performs them one at a time.
///
/// A proxy sends the requests of many users on one connection. A request whose credentials differ
/// from those of the session therefore returns to the frontend, which starts another session.
final class AppConnection: ClientCodec {
    /// The time in which a head must be complete, and in which more of a body must arrive.
    private static let inputTime = Instant.Span.seconds(30)

    let client: RoutedClient
    let context: AppContext
    /// Whether the session ends so that the next request can log in.
    private(set) var isLoggingInAgain = false

    /// Takes the jobs that arrive after the connection's last pull has ended.
    var releaser: JobReleaser?

    /// The request whose body is incomplete.
    private var head: RequestHead?
    private var chunks: ChunkedBody?
    /// Exists if the session has logged in with an access key.
    private let signed: SignedRequests?
    private var exchange: Exchange?
    private var inputDeadline: Instant
    /// Whether a part of a request has arrived.
    private var hasPartialInput = false
    /// Whether the last response is written, so that further input is ignored.
    private var isEnding = false
    private var awaitsOutput = false
    /// The last value of `Authorization` that has had the session's credentials.
    private var knownCredentials: Secret?
    /// The last value of `Host` that has needed no credentials.
    private var knownHost: [UInt8]?

    init(_ client: RoutedClient, _ context: AppContext) {
        (self.client, self.context) = (client, context)
        signed = SignedRequests(client, context)
        inputDeadline = context.shard.now + context.settings.idleTimeout
        client.didConnect(name: "", version: "")
    }

    private(set) lazy var inbox = Inbox(client, prefix: context.inboxPrefix)

    // MARK: Input

    func perform(_ bytes: UnsafeRawBufferPointer) -> Int {
        var offset = 0
        let start = context.shard.work.used
        while offset < bytes.count, !client.isClosing, !isEnding, exchange?.stream == nil {
            // Some clients end a request with another line, which must not pause their input.
            if exchange != nil, bytes[offset...].elementsEqual("\r\n".utf8) { break }
            guard head != nil || mayBegin(since: start) else { return offset }
            do {
                guard let used = try read(.init(rebasing: bytes[offset...])) else { return offset }
                offset += used
            } catch {
                refuse(error)
            }
        }
        return bytes.count
    }

    /// Returns whether the next request may be read, and otherwise pauses the input.
    private func mayBegin(since start: Int) -> Bool {
        guard exchange == nil, !isLoggingInAgain, !client.isCongested else {
            client.hold()
            guard exchange == nil, !isLoggingInAgain, !awaitsOutput else { return false }
            awaitsOutput = true
            context.steps.add(after: .milliseconds(10), for: client.account) { [self] in
                awaitsOutput = false
                client.resume()
            }
            return false
        }
        return !client.yields(isPublish: true, since: start)
    }

    /// Reads a part of a request, and returns its length; `nil` if the input is of no use yet.
    private func read(_ bytes: UnsafeRawBufferPointer) throws(Problem) -> Int? {
        if !hasPartialInput || head != nil { inputDeadline = context.shard.now + Self.inputTime }
        hasPartialInput = true
        guard let head else { return try readHead(bytes) }
        if let signed, signed.isReading {
            return try signed.read(bytes, of: head) { begin(head, body: $0) }
        }
        if case .length(let length) = head.framing {
            guard bytes.count >= length else { return nil }
            try begin(unsigned: head, body: .init(rebasing: bytes[..<length]))
            return length
        }
        let used = try chunks?.read(bytes) ?? 0
        context.shard.work.charge(bytes: 4 * used)
        guard let body = chunks, body.isComplete else { return used > 0 ? used : nil }
        try body.bytes.withRawBytes { (bytes) throws(Problem) in
            try begin(unsigned: head, body: bytes)
        }
        return used
    }

    private func readHead(_ bytes: UnsafeRawBufferPointer) throws(Problem) -> Int? {
        context.shard.work.charge(steps: 8)
        guard let next = try RequestHead(bytes) else { return nil }
        context.shard.work.charge(bytes: 16 * next.length)
        let forwardedIP = context.settings.trustedProxies
            .client(behind: client.session.peerAddress, forwardedFor: next.list("x-forwarded-for"))
        var lengthMax = client.payloadMax
        let isSigned = signed?.expect(next) == true
        if isSigned || hasLogin(of: next, from: forwardedIP) {
            client.session.forwardedIP = forwardedIP
            if next.isSQS { lengthMax = RequestBody.lengthMax }
            if next.addsJobs { lengthMax = JobSubmission.bytesMax }
        } else if context.writer.publicResponse(to: next) == nil {
            isLoggingInAgain = true
            client.hold()
            context.steps.add(for: client.account) { [self] in
                context.frontend.logInAgain(client.session)
            }
            return nil
        }
        head = next
        switch next.framing {
        case .length(0):
            _ = try read(.init(start: nil, count: 0))
            return next.length
        case .length(let length):
            guard length <= lengthMax else {
                throw next.isSQS ? RequestBody.tooLarge : .tooLarge(lengthMax)
            }
        case .chunked: if !isSigned { chunks = ChunkedBody(lengthMax: lengthMax) }
        }
        // The first signed request of a connection has had this response before its login.
        if next.expectsContinue, !isSigned || bytes.count == next.length {
            client.write { $0.appendLiteral("HTTP/1.1 100 Continue\r\n\r\n") }
        }
        return next.length
    }

    /// Passes on a request that has no signature for the session's access key.
    private func begin(unsigned head: RequestHead, body: UnsafeRawBufferPointer) throws(Problem) {
        // Signature Version 2 puts its credentials into the form, and must not pass as a guest.
        if client.session.hasUser, head.isSQS, !head.has("authorization") {
            context.shard.work.charge(bytes: 2 * body.count)
            let isForm = head["x-amz-target"] == nil
            if isForm, RequestSignature.hasParameters(in: body) { throw .signatureInParameters }
        }
        begin(head, body: body)
    }

    /// Answers a request that cannot be read to its end or verified, and closes the connection.
    private func refuse(_ cause: Problem) {
        let head = head.take()
        let problem: Problem =
            cause.status == 413 && head?.addsJobs == true ? Problem(.tooLarge) : cause
        let response = head.map { context.writer.response(for: problem, to: $0) }
        finish(response ?? problem.response, to: head, closes: true)
    }

    /// Whether a request has the credentials with which the session has logged in.
    ///
    /// That is never true of a signature, which is valid for only one request.
    private func hasLogin(of head: RequestHead, from forwardedIP: String?) -> Bool {
        guard client.session.hasUser, let identity = client.session.identity else { return true }
        if Mutant.requestKeepsLogin.isOn { return true }
        // A JWT or an auth callout may admit the same credentials only from some addresses.
        if forwardedIP != client.session.forwardedIP, context.sessions.policy.tokens.isUsed {
            return false
        }
        let seconds = Int64(context.shard.time.wall.rawValue / 1_000_000_000)
        guard identity.user?.token?.isExpired(at: seconds) != true else { return false }
        if repeatsCredentials(head) { return true }
        guard let login = Login(head, context.sessions.policy),
            identity.origin == .anonymous ? login.isEmpty : identity.origin == .login(login)
        else { return false }
        if !head.isSQS {
            knownCredentials = head["authorization"].map { Secret(ByteString(bytes: $0)) }
        }
        return true
    }

    /// Whether a request has ``knownCredentials``; those of SQS also depend on its other parts.
    private func repeatsCredentials(_ head: RequestHead) -> Bool {
        guard let knownCredentials, !head.isSQS else { return false }
        return head["authorization"] == knownCredentials.revealed.utf8[...]
    }

    func announcedSize(of bytes: UnsafeRawBufferPointer) -> Int? {
        guard case .length(let length) = head?.framing else { return nil }
        return signed?.isReading == true ? nil : length
    }

    // MARK: Requests

    private func begin(_ head: RequestHead, body: UnsafeRawBufferPointer) {
        (self.head, chunks, hasPartialInput) = (nil, nil, false)
        context.shard.work.charge(bytes: body.count)
        let exchange = Exchange(head, on: self)
        self.exchange = exchange
        if let response = context.writer.publicResponse(to: head) {
            return exchange.respond(response)
        }
        exchange.attempt { () throws(Problem) in
            try checkHost(of: head)
            guard !head.isSQS else { return try SQSCall.start(body, exchange) }
            try start(try Call(head), body, exchange)
        }
    }

    private func start(
        _ call: Call,
        _ body: UnsafeRawBufferPointer,
        _ exchange: Exchange
    ) throws(Problem) {
        guard body.isEmpty || call.route.takesBody else {
            throw .malformed("This route takes no body. Put its parameters in the URL.")
        }
        switch call.route {
        case .publish: try PublishCall.start(call, body, exchange)
        case .next, .pull: try PullCall(call, exchange).start()
        case .ack, .extend, .retry, .release, .terminate:
            try ReceiptCall(call, body, exchange).start()
        case .getJob: try JobCall(.jobInfo, call, exchange).start()
        case .getJobPayload: try JobCall(.jobGet, call, exchange).start()
        case .cancelJob: try JobCall(.jobCancel, call, exchange).start()
        case .retryJob: try JobCall(.jobRetry, call, exchange).start()
        case .rescheduleJob: try JobCall(.jobReschedule, call, exchange).start()
        case .eraseJob: try JobCall(.jobErase, call, exchange).start()
        case .cancelJobs: try JobBatchCall(.jobCancel, call, exchange).start()
        case .retryJobs: try JobBatchCall(.jobRetry, call, exchange).start()
        case .addJobs: try AddJobsCall(call, body, exchange).start()
        case .skipJob: try JobCall(.jobCancel, call, exchange).start()
        case .listWorkflows: try WorkflowCall.list(call, exchange)
        case .getWorkflow: try WorkflowCall.describe(call, exchange)
        case .getWorkflowResults: try WorkflowCall.results(call, exchange)
        case .retryWorkflow: try JobBatchCall(.jobRetry, call, exchange).start()
        case .skipWorkflow, .cancelWorkflow: try JobBatchCall(.jobCancel, call, exchange).start()
        case .pauseQueue, .resumeQueue: try QueueControlCall.pause(call, exchange)
        case .getQueueKeys: try QueueControlCall.keys(call, exchange)
        case .events: try EventStream(call, exchange).start()
        case .getKey, .putKey, .deleteKey: try KeyCall(call, body, exchange).start()
        case .describe: invariant(false, "the description is a public response")
        }
    }

    /// Refuses a request without credentials under a name that a website could point at this node.
    ///
    /// After such a DNS rebinding, the site's pages send no `Origin`. TLS would prevent it.
    private func checkHost(of head: RequestHead) throws(Problem) {
        guard let field = head["host"], knownHost?[...] != field else { return }
        if repeatsCredentials(head), context.sessions.policy.isEnabled { return }
        guard client.session.identity?.tlsVersion == nil, !SiteRule.isLocal(host: field),
            !context.settings.sites.knows(host: field)
        else {
            knownHost = Array(field)
            return
        }
        // A signature is a credential too, and covers the host.
        if signed != nil, client.session.hasUser { return }
        // A node without users ignores credentials, and a callout may admit a client without any.
        guard
            !context.sessions.policy.isEnabled
                || Login(head, context.sessions.policy)?.isEmpty != false
        else { return }
        throw Problem(403, "bad_host", SiteRule.refusal(ofHost: field))
    }

    /// Writes the response to the current request, and goes on with the next one.
    func finish(_ response: Response, to head: RequestHead?, closes: Bool) {
        // A client that leaves between two requests loses none when the node stops.
        let closes = closes || head?.keepsAlive != true || context.shard.isLameDuck
        client.write { context.writer.write(response, to: head, closes: closes, into: &$0) }
        (exchange, inputDeadline) = (nil, context.shard.now + context.settings.idleTimeout)
        if closes { close() } else { client.resume() }
    }

    /// Ends the connection after its output.
    func close() {
        (isEnding, exchange, chunks) = (true, nil, nil)
        signed?.cancel()
        context.steps.add(for: client.account) { [client] in client.close(.clientClosed) }
    }

    func permissionsChanged() { exchange?.permissionsChanged?() }

    /// The time from which ``expire()`` has work.
    var deadline: Instant { isEnding ? .distantFuture : exchange?.deadline ?? inputDeadline }

    /// Handles a request that has taken too long, or a client that has been silent.
    func expire() {
        if let exchange { return exchange.expire() }
        // The input of a client that the node has paused is not late.
        guard !client.isHeld else { return }
        guard hasPartialInput else { return close() }
        refuse(Problem(408, "timeout", "The request has not arrived within 30 seconds."))
    }

    // MARK: Output

    func writeHead(
        of message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        sid: [UInt8],
        cache: inout AnyObject?,
        into output: inout [UInt8]
    ) -> Bool {
        if let exchange, inbox.isCurrent(target) {
            exchange.receive(JetStreamReply(message))
        } else if let releaser, message.reply != nil {
            releaser.release(JetStreamReply(message))
        }
        return false
    }

    func didStore(_ run: StoredRun) { exchange?.didStore(run) }

    func didSendOutput() { exchange?.stream?.didSendOutput() }

    func end(_ notice: CloseNotice, into output: inout [UInt8]) {
        if let exchange = exchange.take() {
            exchange.abort(Problem(notice, during: exchange.head), into: &output)
        } else if let head = head.take() {
            let response = context.writer.response(for: Problem(notice, during: head), to: head)
            context.writer.write(response, to: head, closes: true, into: &output)
        }
        isEnding = true
    }

    var memoryBytes: (publishes: Int, deliveries: Int, subscriptions: Int) {
        let known: Int = (knownCredentials?.revealed.utf8.count ?? 0) + (knownHost?.count ?? 0)
        let heads = (head?.length ?? 0) + (exchange?.head.length ?? 0)
        // Unlike the publishes in flight, these bytes are freed if the client is disconnected.
        return (0, 2 * (chunks?.bytes.count ?? 0) + (exchange?.heldBytes ?? 0), 2 * heads + known)
    }
}
