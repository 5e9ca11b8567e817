import WiberAuth
import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberJetStream
import WiberJetStreamService
import WiberShardContext
import WiberSubject

/// Consecutive publishes of one client that have the same destination (decision 60).
///
/// The publishes borrow the input that is being performed. The buffers are used again.
struct InputRun {
    private(set) var messages: [NATSPublish] = []
    /// The options of each message.
    private(set) var options: [PublishOptions] = []

    mutating func append(_ message: NATSPublish, _ options: PublishOptions) {
        messages.append(message)
        self.options.append(options)
    }

    mutating func removeAll() {
        messages.removeAll(keepingCapacity: true)
        options.removeAll(keepingCapacity: true)
    }
}

/// Performs the publishes of NATS clients, in runs. A single publish is a run of one.
extension NATSFrontend {
    /// The limits of a run, which bound how far it can exceed the limits of a turn or a client.
    private static let runMax = (count: 256, bytes: 32 << 10)

    /// Performs a publish, and those at the start of `following` that can join it.
    ///
    /// - Returns: The number of bytes of `following` that were consumed.
    func publish(
        _ first: NATSPublish,
        following: UnsafeRawBufferPointer,
        _ client: NATSClient
    ) -> Int {
        didReceive(1, bytes: first.payload.count + (first.headers?.count ?? 0), from: client)
        shard.work.charge(bytes: 4 * (first.headers?.count ?? 0))
        let options = PublishOptions(first.headers)
        var trace: MessageTrace?
        if options.has(.traceDestination) {
            guard router.admitTrace(of: first, from: client) else { return 0 }
            trace = router.tracer.begin(first, from: client)
        }
        defer { if let trace { router.publish(trace, in: client.space) } }
        guard let outcome = client.space.mapper.map(first.subject) else {
            return performRun(first, options, trace, following: following, client)
        }
        // A mapped publish is alone in its run, because the next one may go elsewhere.
        let nothing = UnsafeRawBufferPointer(start: nil, count: 0)
        switch outcome {
        case .unchanged: return performRun(first, options, trace, following: nothing, client)
        case .changed(let subject):
            return subject.withUnsafeBytes { subject in
                var mapped = first
                mapped.subject = subject
                trace?.addMapping(to: subject)
                return performRun(mapped, options, trace, following: nothing, client)
            }
        case .dropped:
            if admit(first, client), let reply = first.reply, client.options.wantsNoResponders {
                router.answerNoResponders(reply, first.subject, client)
            }
            return 0
        }
    }

    /// Like ``publish(_:following:_:)``, for a publish that has its final subject.
    private func performRun(
        _ first: NATSPublish,
        _ options: PublishOptions,
        _ trace: MessageTrace?,
        following: UnsafeRawBufferPointer,
        _ client: NATSClient
    ) -> Int {
        guard admit(first, client) else {
            trace?.noteRefusal(of: first, from: client)
            return 0
        }
        if first.subject.first == UInt8(ascii: "$"), SystemSubject.isCandidate(first.subject),
            !options.isTraceOnly,
            router.system?.take(first, in: client.space, from: client) == true
        {
            router.route(first, in: client.space, from: client)
            return 0
        }
        let isJetStream = JetStreamSubject.isJetStream(first.subject)
        if isJetStream, !options.isTraceOnly, performJetStream(first, client) { return 0 }
        var run = InputRun()
        swap(&run, &spareRun)
        run.append(first, options)
        let capture = trace == nil ? router.soleCapture(of: first.subject, in: client.space) : nil
        let isAlone =
            following.isEmpty || isJetStream || !isOrdinary(first, options, client)
            || client.options.isVerbose
        let consumed = isAlone ? 0 : extend(&run, capture?.id, from: following, client)
        if let capture {
            store(run, in: capture.topic, from: client)
        } else {
            route(run, client, trace)
        }
        run.removeAll()
        swap(&run, &spareRun)
        return consumed
    }

    /// Checks the subjects of a publish, and tells the client if they are wrong.
    private func admit(_ publish: NATSPublish, _ client: NATSClient) -> Bool {
        // Another server has its own rules, which apply before any mapping.
        guard client.leaf == nil else {
            return !NATSReserved.isPrivate(publish.subject)
                && !client.space.reserves(publish.subject)
        }
        if client.options.isPedantic, !Subject.isLiteral(publish.subject) {
            // This is only a warning: the message is still published and acknowledged.
            NATSWriter.error("Invalid Publish Subject", into: &client.output.tail)
        }
        if NATSReserved.isSubject(publish.subject) || client.space.reserves(publish.subject) {
            NATSWriter.violation(publishTo: publish.subject, into: &client.output.tail)
            return false
        }
        if let reply = publish.reply, NATSReserved.isReply(reply) {
            NATSWriter.violation(replyTo: reply, into: &client.output.tail)
            return false
        }
        if let permit = client.session.permit, !router.admit(publish, from: client, permit) {
            return false
        }
        sendOK(to: client)
        return true
    }

    // MARK: Forming a run

    /// Adds the next publishes that go where the first one goes, and returns their size in bytes.
    ///
    /// `capture` is the subscription of the topic that alone receives the first one, if any.
    private func extend(
        _ run: inout InputRun,
        _ capture: SubscriptionID?,
        from bytes: UnsafeRawBufferPointer,
        _ client: NATSClient
    ) -> Int {
        var subject = run.messages[0].subject
        guard let sizeMax = capture == nil ? router.runPayloadMax(subject, in: client.space) : .max,
            run.messages[0].payload.count <= sizeMax
        else { return 0 }
        let (pending, payloadMax) = (
            client.acknowledgements.count,
            client.session.limits.payloadMax(within: shard.limits.clients)
        )
        let tokens = client.session.share?.tokens(at: shard.now) ?? (messages: .max, bytes: .max)
        let countMax = min(
            Self.runMax.count,
            shard.limits.clients.requestsPerConnection - pending,
            tokens.messages
        )
        // A whole run would take several times as long as an account's slice of a turn.
        let isContended = shard.tenancy.isContended(at: shard.now)
        let bytesMax = min(
            Self.runMax.bytes / (isContended ? 4 : 1),
            shard.limits.clients.publishBytesPerConnection / 8,
            tokens.bytes
        )
        let (window, hasHeaders) = (bytes.prefix(bytesMax), client.options.hasHeaders)
        let permit = client.session.permit
        // A permission to reply is used up by each message.
        guard permit?.permissions.responses == nil else { return 0 }
        var (input, size) = (0, 0)
        while run.messages.count < countMax,
            case .operation(.publish(let next), let consumed) = NATSScanner.next(
                in: .init(rebasing: window[input...]),
                takesHeaders: hasHeaders,
                payloadMax: payloadMax
            ),
            next.payload.count <= sizeMax
        {
            if !next.subject.isEqual(to: subject) {
                guard capture != nil, client.space.table.onlyMatch(next.subject) == capture,
                    !JetStreamSubject.isJetStream(next.subject),
                    !NATSReserved.isSubject(next.subject),
                    !client.space.mapper.covers(next.subject),
                    permit?.admitPublish(to: next.subject, at: shard.now) != false
                else { break }
                subject = next.subject
            }
            let options = PublishOptions(next.headers)
            guard isOrdinary(next, options, client), next.reply.map(NATSReserved.isReply) != true,
                permit.map({ router.admitsReply(of: next, from: client, $0) }) != false
            else { break }
            run.append(next, options)
            input += consumed
            size += next.payload.count + (next.headers?.count ?? 0)
        }
        didReceive(run.messages.count - 1, bytes: size, from: client)
        shard.work.charge(bytes: 2 * input)
        return input
    }

    /// Whether a publish draws no warning or refusal, and needs no rewriting.
    @inline(__always)
    private func isOrdinary(
        _ publish: NATSPublish,
        _ options: PublishOptions,
        _ client: NATSClient
    ) -> Bool {
        if let headers = publish.headers,
            options.has(.traceDestination) || NATSHeaders.hasStatus(headers)
                || Self.needsOwnRun(options)
                || Self.refusal(options, in: headers) != nil
        {
            return false
        }
        guard !FastIngestSubject.matches(publish.reply) else { return false }
        return !client.options.isPedantic || Subject.isLiteral(publish.subject)
    }

    // MARK: Destinations

    /// Delivers a run to the subscribers of its subject, and stores it if a topic captures that.
    private func route(_ run: InputRun, _ client: NATSClient, _ trace: MessageTrace?) {
        let outcome = run.messages.withUnsafeBufferPointer {
            router.route($0, in: client.space, from: client, storedHops: 0, trace: trace)
        }
        if let group = outcome.topic, let trace {
            return store(run.messages[0], trace, in: group, from: client)
        }
        if let group = outcome.topic { return store(run, in: group, from: client) }
        guard !outcome.hasReceiver || topicSync.unconfirmedTopics != nil else { return }
        for publish in run.messages {
            if !outcome.hasReceiver, JetStreamSubject.isJetStream(publish.subject),
                trace?.isTraceOnly != true,
                JetStreamSubject(publish.subject) == nil
                    || !client.space.importsServices && client.space.hasJetStream,
                jetStream?.refuseUnknown(publish, in: client.space.name) == true
            {
                continue
            }
            guard let reply = publish.reply,
                !refuseUnconfirmed(publish, hasReceiver: outcome.hasReceiver, from: client),
                !outcome.hasReceiver, client.options.wantsNoResponders
            else { continue }
            router.answerNoResponders(reply, publish.subject, client)
        }
    }

    /// Passes a request to the JetStream API, or returns `false` if it addresses no endpoint.
    private func performJetStream(_ publish: NATSPublish, _ client: NATSClient) -> Bool {
        let space = client.space
        guard let jetStream, router.isOwnRequest(publish.subject, in: space, jetStream),
            !router.isForOtherCluster(publish.subject, from: client)
        else {
            return false
        }
        guard space.hasJetStream else { return jetStream.refuseDisabled(publish, in: space.name) }
        let endpoint = jetStream.route(
            publish,
            in: space.name,
            with: client.session.permit?.permissions
        ) {
            publish.reply.flatMap { router.subscription(of: client, to: $0)?.rawValue }
        } isPrivate: {
            router.isPrivateInbox($0, of: client)
                || router.isUnusedInbox($0, beside: publish.reply, of: client)
        }
        guard let endpoint else { return false }
        if endpoint.isAdministrative {
            let subject = String(decoding: publish.subject, as: UTF8.self)
            sessions.accessLog.audit(client.session, "publish \(subject)", outcome: "requested")
        }
        // Subscribers can watch the API's traffic, as on nats-server.
        if router.hub.watch.jetStreamCount > 0 { router.route(publish, in: space, from: client) }
        return true
    }

    /// Counts a client's publishes; `bytes` is the size of their headers and payloads.
    func didReceive(_ count: Int, bytes: Int, from client: NATSClient) {
        client.session.share?.didPublish(count, size: bytes, at: shard.now)
        client.messagesIn &+= UInt64(count)
        sessions.counters.natsMessagesIn &+= UInt64(count)
        client.bytesIn &+= UInt64(bytes)
        sessions.counters.natsBytesIn &+= UInt64(bytes)
    }
}
