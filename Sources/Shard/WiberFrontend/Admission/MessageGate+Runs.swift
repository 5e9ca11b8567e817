import WiberAuth
import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberJetStream
import WiberJetStreamService
import WiberShardContext
import WiberSubject

/// Consecutive publishes of one client that have the same destination
/// (docs/design/publishing.md#runs).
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

/// Forms runs of the publishes that no step of the gate would change or refuse.
extension MessageGate {
    /// The limits of a run, which bound how far it can exceed the limits of a turn or a client.
    private static let runMax = (count: 256, bytes: 32 << 10)

    /// Adds the next publishes that go where the first one goes, and returns their size in bytes.
    ///
    /// `capture` is the subscription of the topic that alone receives the first one, if any.
    func extend(
        _ run: inout InputRun,
        _ capture: SubscriptionID?,
        from bytes: UnsafeRawBufferPointer,
        _ origin: MessageOrigin
    ) -> Int {
        var subject = run.messages[0].subject
        // A permission to reply is used up by each message.
        guard let client = origin.sender, !client.options.isVerbose,
            origin.permit?.permissions.responses == nil,
            isOrdinary(run.messages[0], run.options[0], client),
            let most: RunLimits = limits(of: client, subject, isCaptured: capture != nil, bytes),
            run.messages[0].payload.count <= most.payload
        else { return 0 }
        let permit: Permit? = origin.permit
        let payloadMax = client.session.limits.payloadMax(within: shard.limits.clients)
        let (window, hasHeaders) = (bytes.prefix(most.bytes), client.options.hasHeaders)
        let hasManyRules = permit?.hasManyRules == true || client.space.mapper.hasManyRules
        var (input, size) = (0, 0)
        while run.messages.count < most.count, !hasManyRules || !shard.work.isExhausted,
            case .operation(.publish(let next), let consumed) = NATSScanner.next(
                in: .init(rebasing: window[input...]),
                takesHeaders: hasHeaders,
                payloadMax: payloadMax
            ),
            next.payload.count <= most.payload
        {
            if !next.subject.isEqual(to: subject) {
                guard capture != nil, client.space.table.onlyMatch(next.subject) == capture,
                    isOrdinary(next.subject, client, permit)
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
        router.didReceive(run.messages.count - 1, bytes: size, from: client)
        shard.work.charge(bytes: 2 * input)
        return input
    }

    /// Adds the first of an adapter's publishes, which have no reply subjects.
    func extend(
        _ run: inout InputRun,
        with following: ArraySlice<NATSPublish>,
        _ origin: MessageOrigin
    ) {
        guard let client = origin.sender, isOrdinary(run.messages[0], run.options[0], client)
        else { return }
        var size: Int = 0
        for next in following.prefix(Self.runMax.count - 1) {
            let options: PublishOptions = PublishOptions(next.headers)
            guard next.reply == nil, isOrdinary(next, options, client),
                isOrdinary(next.subject, client, origin.permit)
            else { break }
            run.append(next, options)
            size += next.payload.count + (next.headers?.count ?? 0)
            shard.work.charge(bytes: 4 * (next.headers?.count ?? 0))
        }
        router.didReceive(run.messages.count - 1, bytes: size, from: client)
    }

    /// Adds publishes that differ from the first only in the payload, which `next` returns.
    ///
    /// `spelled` is their subject before any mapping. `next` gets the largest length that fits.
    func extend(
        _ run: inout InputRun,
        spelled: UnsafeRawBufferPointer,
        _ origin: MessageOrigin,
        withPayloads next: (Int) -> UnsafeRawBufferPointer?
    ) {
        var message: NATSPublish = run.messages[0]
        let options: PublishOptions = run.options[0]
        // A permission to reply is used up by each message.
        guard let client = origin.sender, message.reply == nil,
            origin.permit?.permissions.responses == nil, isOrdinary(message, options, client),
            isOrdinary(spelled, client, origin.permit),
            let found: RunLimits = router.runLimits(spelled, in: client.space),
            message.payload.count <= found.payload
        else { return }
        let most: RunLimits = restrict(found, to: client)
        let shared: Int = spelled.count + (message.headers?.count ?? 0)
        var (used, payloads): (Int, Int) = (shared, 0)
        while run.messages.count < most.count,
            let payload = next(min(most.payload, most.bytes - used))
        {
            message.payload = payload
            run.append(message, options)
            used += payload.count + shared
            payloads += payload.count
        }
        router.didReceive(run.messages.count - 1, bytes: payloads, from: client)
        shard.work.charge(bytes: 2 * used + run.messages.count * WorkMeter.step)
    }

    /// The limits of a client's next run, or `nil` if no publish in `following` can join it.
    @inline(__always)
    private func limits(
        of client: NATSClient,
        _ subject: UnsafeRawBufferPointer,
        isCaptured: Bool,
        _ following: UnsafeRawBufferPointer
    ) -> RunLimits? {
        var limits: RunLimits = RunLimits()
        if !isCaptured {
            // The router looks at every subscription, which only a second message repays.
            guard
                case .operation(.publish(let next), _) = NATSScanner.next(
                    in: .init(rebasing: following.prefix(Self.runMax.bytes)),
                    takesHeaders: client.options.hasHeaders,
                    payloadMax: Self.runMax.bytes
                ),
                next.subject.isEqual(to: subject),
                let found: RunLimits = router.runLimits(subject, in: client.space)
            else { return nil }
            limits = found
        }
        return restrict(limits, to: client)
    }

    /// Lowers the limits of a run to those of its publisher.
    @inline(__always)
    private func restrict(_ given: RunLimits, to client: NATSClient) -> RunLimits {
        var limits: RunLimits = given
        let tokens = client.session.share?.tokens(at: shard.now) ?? (messages: .max, bytes: .max)
        let free = shard.limits.clients.requestsPerConnection - client.acknowledgements.count
        // A whole run would take several times as long as an account's slice of a turn.
        let isContended = shard.tenancy.isContended(at: shard.now)
        limits.bytes = min(
            min(limits.bytes, Self.runMax.bytes) / (isContended ? 4 : 1),
            shard.limits.clients.publishBytesPerConnection / 8,
            tokens.bytes
        )
        limits.count = min(limits.count, Self.runMax.count, free, tokens.messages)
        return limits
    }

    /// Whether the client may publish to a subject, which no mapping or API takes.
    @inline(__always)
    private func isOrdinary(
        _ subject: UnsafeRawBufferPointer,
        _ client: NATSClient,
        _ permit: Permit?
    ) -> Bool {
        !APIDispatcher.mayTake(subject) && !NATSReserved.isSubject(subject)
            && !client.space.reserves(subject) && !client.space.mapper.covers(subject)
            && permit?.admitPublish(to: subject, at: shard.now) != false
    }

    /// Whether a publish draws no warning or refusal, and needs no rewriting.
    @inline(__always)
    private func isOrdinary(
        _ publish: NATSPublish,
        _ options: PublishOptions,
        _ client: NATSClient
    ) -> Bool {
        if let headers = publish.headers,
            !StorageRules.isOrdinary(headers, options, isRestricted: client.session.permit != nil)
        {
            return false
        }
        guard !FastIngestSubject.matches(publish.reply), !options.hasStoredTag else { return false }
        return !client.options.isPedantic || Subject.isLiteral(publish.subject)
    }
}
