import WiberAuth
import WiberBase
import WiberBroker
import WiberCluster
import WiberConsumer
import WiberDelivery
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTopic

/// Answers the consumer endpoints of the JetStream API, as the topic's leader.
///
/// A response that shows state is made at once, and sent when that state is committed.
final class ConsumerAPI {
    private let shard: ShardContext
    private let groups: GroupTable
    private let service: ConsumerService
    private let messages: MessageReader
    private let quotas: AccountQuotas
    private let responder: Responder
    private let describer: StreamDescriber
    private let identities: StreamIdentities
    private let keyAPI: KeyAPI

    private static let pageLimits = (names: 1_024, infos: 256)
    /// The size at which a page is cut, well below the 4 MiB of a frame.
    private static let pageBytes = 2 << 20

    /// The longest name that still has space for a random suffix, in bytes.
    private static let renamedLengthMax = 240

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ jobs: JobAPI) {
        shard = lower.shard
        groups = lower.replicas.groups
        service = lower.consumers
        messages = lower.broker.messages
        quotas = lower.cluster.quotas
        self.responder = responder
        describer = StreamDescriber(lower)
        identities = StreamIdentities(lower)
        keyAPI = KeyAPI(lower, responder, jobs)
    }

    /// Performs a request for which a majority has confirmed this node's leadership.
    func perform(_ request: APIRequest, _ topic: TopicConsumers, _ slot: GroupSlot) {
        do throws(APIError) {
            switch request.endpoint {
            case .consumerCreate, .consumerDurableCreate: try create(request, topic, slot)
            case .consumerNames, .consumerList: try list(request, topic, slot)
            default:
                guard let consumer = topic[request.consumer] else { throw .consumerNotFound }
                try QueueRules(groups[slot].configuration).check(request.endpoint)
                try perform(request, consumer, topic, slot)
            }
        } catch {
            // The error may follow from a deletion that is not committed yet.
            let consumers = topic[request.consumer].map { [$0] } ?? []
            topic.whenCommitted(consumers) { [responder] in
                responder.fail(request, $0 ? error : .unavailable)
            }
        }
    }

    private func perform(
        _ request: APIRequest,
        _ consumer: ConsumerRunner,
        _ topic: TopicConsumers,
        _ slot: GroupSlot
    ) throws(APIError) {
        switch request.endpoint {
        case .consumerInfo:
            let query = try ConsumerQuery(payload: request.payload)
            if case let sequence = query.resetSequence, sequence > 0 {
                try QueueRules(groups[slot].configuration).check(.consumerReset)
                let definition = consumer.definition
                try ConsumerRequests.checkReset(of: definition, to: sequence, anyPolicy: true)
            }
            describe(consumer, topic, slot, request, query: query)
        case .consumerDelete:
            guard request.payload.isEmpty || request.payload == Array("{}".utf8) else {
                throw .payloadNotEmpty
            }
            topic.remove(consumer)
            respond(to: request, after: [], topic) { $0.field("success", true) }
        case .consumerPause: try pause(request, consumer, topic)
        case .consumerUnpin:
            let names = consumer.definition.configuration.priority.groups
            try ConsumerRequests.checkUnpin(request.payload, groups: names)
            consumer.unpin()
            respond(to: request, after: [], topic) { _ in }
        case .consumerReset: try reset(request, consumer, topic, slot)
        case .consumerUnacked:
            consumer.listUnacked(try UnackedQuery(payload: request.payload)) {
                [unowned self] page in
                report(to: request, on: consumer, topic, slot) {
                    UnackedPage.table.write(page, into: &$0)
                }
            }
        case .consumerKeys:
            let keys = consumer.keyReport()
            report(to: request, on: consumer, topic, slot) {
                KeyReport.table.write(keys, into: &$0)
            }
        case .keyInfo, .keyPause, .keyResume, .keyLimit:
            try keyAPI.perform(request, consumer, topic, slot)
        case .consumerRetry, .consumerTerminate:
            let wanted = try InterventionRequest(
                request.endpoint,
                rest: request.filter,
                payload: request.payload
            )
            do { try consumer.intervene(wanted.intervention, in: wanted.sequence) } catch {
                throw wanted.error(for: error)
            }
            respond(to: request, after: [consumer], topic) { $0.field("success", true) }
        default: throw .badRequest
        }
    }

    // MARK: - Creating and updating

    private func create(
        _ request: APIRequest,
        _ topic: TopicConsumers,
        _ slot: GroupSlot
    ) throws(APIError) {
        var wanted = try admission(topic, slot).parse(
            request,
            ackPendingMax: quotas.limits(slot)?.ackPending
        ) { topic[$0]?.definition.configuration }
        try identities.check(wanted, horizon: request.horizon, slot)
        let request = wanted.sourcing == nil ? request : identities.identifying(request, slot)
        let name = wanted.configuration.name
        if wanted.sourcing?.kind == .renamed, name.utf8.count <= Self.renamedLengthMax {
            wanted.configuration.name = "\(name)-\(unusedName(in: topic))"
        } else if name.isEmpty || wanted.sourcing?.kind == .renamed {
            wanted.configuration.name = unusedName(in: topic)
        }
        guard let time = wanted.configuration.startTime, topic[wanted.configuration.name] == nil
        else { return try create(wanted, foundStart: nil, request, topic, slot) }
        messages.find(.since(time), slot) { [unowned self, wanted] result in
            do throws(APIError) {
                guard service[slot] === topic else { throw .unavailable }
                if wanted.sourcing == nil, topic[wanted.configuration.name] != nil {
                    return try create(request, topic, slot)  // It has become an update.
                }
                switch result {
                case .found(_, let start):
                    try create(wanted, foundStart: start, request, topic, slot)
                case .missing: try create(wanted, foundStart: nil, request, topic, slot)
                case .failed: throw .unavailable
                }
            } catch {
                responder.fail(request, error)
            }
        }
    }

    /// Creates or updates a consumer; `foundStart` is the first message at its start time.
    private func create(
        _ wanted: ConsumerCreateRequest,
        foundStart: Sequence?,
        _ request: APIRequest,
        _ topic: TopicConsumers,
        _ slot: GroupSlot
    ) throws(APIError) {
        var configuration = wanted.configuration
        if wanted.sourcing?.kind == .durable {
            // The start applies once, and a work queue allows no other deliver policy.
            configuration.deliverPolicy = .all
            (configuration.startSequence, configuration.startTime) = (0, nil)
            if let existing = topic[configuration.name] {
                return try resume(existing, as: configuration, request, topic, slot)
            }
        }
        if let existing = topic[configuration.name] {
            try update(existing, wanted, topic, slot)
            return describe(existing, topic, slot, request)
        }
        try admission(topic, slot).check(
            new: configuration,
            action: wanted.action,
            besides: topic.count,
            isStandby: topic.isStandby
        ) { quotas.admits(consumers: $0, slot) }
        let (start, latestBefore) =
            (wanted.start ?? foundStart).map { ($0, .zero) }
            ?? start(of: wanted.configuration, horizon: request.horizon, slot)
        let consumer = topic.create(configuration, start: start, latestBefore: latestBefore)
        if configuration.ackPolicy == .none { consumer.endSearch(ifCreatorLeaves: request.reply) }
        describe(consumer, topic, slot, request) { isCommitted in
            consumer.start()
            if isCommitted { consumer.report(.created) }
        }
    }

    private func update(
        _ consumer: ConsumerRunner,
        _ wanted: ConsumerCreateRequest,
        _ topic: TopicConsumers,
        _ slot: GroupSlot
    ) throws(APIError) {
        let (old, rules) = (consumer.definition.configuration, admission(topic, slot))
        guard let new = try rules.update(of: old, by: wanted) else { return }
        if Mutant.refusedUpdateApplied.isOn { topic.update(consumer, to: new) }
        try rules.check(new, replacing: old, waitingCount: consumer.progress.waitingCount) {
            consumer.info().isPushBound
        }
        topic.update(consumer, to: new)
    }

    /// Gives the durable consumer of a mirror or a source a new deliver subject, and lets it repeat
    /// the messages that are not acknowledged.
    private func resume(
        _ old: ConsumerRunner,
        as wanted: ConsumerConfiguration,
        _ request: APIRequest,
        _ topic: TopicConsumers,
        _ slot: GroupSlot
    ) throws(APIError) {
        var settings = old.definition.configuration
        guard settings.ackPolicy == .flowControl else { throw .consumerExists }
        if wanted.filters != settings.filters { try admission(topic, slot).checkWorkQueue(wanted) }
        settings.push.subject = wanted.push.subject
        settings.filterSubject = wanted.filterSubject
        settings.filterSubjects = wanted.filterSubjects
        try admission(topic, slot).checkGrowth(from: old.definition.configuration, to: settings)
        let consumer = topic.reset(old, to: old.progress.ackFloor.stream.next, settings: settings)
        describe(consumer, topic, slot, request) { _ in consumer.start() }
    }

    private func admission(_ topic: TopicConsumers, _ slot: GroupSlot) -> ConsumerAdmission {
        ConsumerAdmission(
            topic: groups[slot].configuration,
            meter: shard.work,
            hasMemory: topic.hasMemory,
            isStorageFull: { [quotas] in quotas.space(slot)?.isFull == true },
            otherFilters: { name in
                let own = topic[name]
                return topic.all.filter { $0 !== own }.map(\.definition.configuration.filters)
            }
        )
    }

    /// Returns where a new consumer starts, unless a search by time has found a message.
    private func start(
        of configuration: ConsumerConfiguration,
        horizon: Sequence,
        _ slot: GroupSlot
    ) -> (start: Sequence, latestBefore: Sequence) {
        groups.withTopic(slot) { topic in
            switch configuration.deliverPolicy {
            case .all: (topic.firstSequence, .zero)
            case .new, .byStartTime: (horizon, .zero)
            case .byStartSequence: (Sequence(configuration.startSequence), .zero)
            case .last where configuration.filters.isEmpty: (topic.start(ofNewest: 1), .zero)
            case .last, .lastPerSubject: (topic.firstSequence, horizon)
            }
        }
    }

    private func unusedName(in topic: TopicConsumers) -> ByteString {
        while true {
            let number = shard.random.next() >> 23 | 1 << 40
            let name = ByteString(String(number, radix: 36, uppercase: true))
            if topic[name] == nil { return name }
        }
    }

    // MARK: - Pausing and resetting

    private func pause(
        _ request: APIRequest,
        _ consumer: ConsumerRunner,
        _ topic: TopicConsumers
    ) throws(APIError) {
        let (until, now) = (try ConsumerRequests.pauseTime(request.payload), shard.clock.estimate)
        var configuration = consumer.definition.configuration
        configuration.pauseUntil = until
        topic.update(consumer, to: configuration)
        if let until, until > now { consumer.report(.paused(until: until)) }
        respond(to: request, after: [consumer], topic) { json in
            ConsumerResponses.writePause(until: until, now: now, into: &json)
        }
    }

    private func reset(
        _ request: APIRequest,
        _ old: ConsumerRunner,
        _ topic: TopicConsumers,
        _ slot: GroupSlot
    ) throws(APIError) {
        let requested = try ConsumerRequests.resetSequence(request.payload)
        let anyPolicy = try ConsumerRequests.resetsAnyPolicy(request.payload)
        try ConsumerRequests.checkReset(of: old.definition, to: requested, anyPolicy: anyPolicy)
        let start = requested > 0 ? Sequence(requested) : old.progress.ackFloor.stream.next
        let consumer = topic.reset(old, to: start)
        let isCopied = old.definition.configuration.ackPolicy == .flowControl
        let request = isCopied ? identities.identifying(request, slot) : request
        describe(consumer, topic, slot, request, resetTo: start) { _ in consumer.start() }
    }

    // MARK: - Describing

    /// Responds with a consumer's state, and then calls `completion` with whether that succeeded.
    private func describe(
        _ consumer: ConsumerRunner,
        _ topic: TopicConsumers,
        _ slot: GroupSlot,
        _ request: APIRequest,
        query: ConsumerQuery? = nil,
        resetTo start: Sequence? = nil,
        completion: @escaping (Bool) -> Void = { _ in }
    ) {
        let explains = query?.explains == true
        // An explanation must not wait, because it is how an operator learns of a long scan.
        whenDue(request, scanned: explains ? [] : [consumer], topic, slot) { [unowned self] error in
            if let error {
                responder.fail(request, error)
                return completion(false)
            }
            respond(to: request, after: [consumer], topic, completion: completion) { json in
                guard !request.isFenced else { return }
                write(consumer, slot, describer.info(slot), explains: explains, into: &json)
                if let start { json.field("reset_seq", start.rawValue) }
                guard query?.isForEdit == true else { return }
                let condition = EditCondition(allOf: consumer.definition.configuration)
                json.field(EditCondition.reportedField, condition.digest)
            }
        }
    }

    private func list(
        _ request: APIRequest,
        _ topic: TopicConsumers,
        _ slot: GroupSlot
    ) throws(APIError) {
        let query = try ConsumerQuery(payload: request.payload)
        whenDue(request, scanned: [], topic, slot) { [unowned self] error in
            if let error { return responder.fail(request, error) }
            list(request, query, topic, slot)
        }
    }

    private func list(
        _ request: APIRequest,
        _ query: ConsumerQuery,
        _ topic: TopicConsumers,
        _ slot: GroupSlot
    ) {
        let isNames = request.endpoint == .consumerNames
        let most = isNames ? Self.pageLimits.names : Self.pageLimits.infos
        let listed = query.subject.isEmpty ? topic.sorted : topic.receivers(of: query.subject)
        let (total, limit) = (listed.count, min(query.limit ?? most, most))
        let page = Array(listed.dropFirst(query.offset).prefix(limit))
        let scanned = isNames || query.explains ? [] : page
        whenDue(request, scanned: scanned, topic, slot) { [unowned self] error in
            if let error { return responder.fail(request, error) }
            let stream = describer.info(slot)
            respond(to: request, after: page, topic) { json in
                json.field("total", UInt64(total))
                json.field("offset", UInt64(min(query.offset, total)))
                json.field("limit", UInt64(limit))
                json.array("consumers", page) { json, consumer in
                    guard !isNames else {
                        return json.string(consumer.definition.configuration.name)
                    }
                    guard json.bytes.count < Self.pageBytes else { return }
                    json.object {
                        write(consumer, slot, stream, explains: query.explains, into: &$0)
                        guard query.isForEdit else { return }
                        $0.field(PlannedState.waitingField, consumer.progress.waitingCount)
                        $0.field(PlannedState.memoryField, topic.hasMemory)
                    }
                }
            }
        }
    }

    /// Calls `completion` once these consumers know their pending messages, and the response has
    /// its turn.
    ///
    /// It gets an error if this node stops leading first, or if too many requests wait.
    private func whenDue(
        _ request: APIRequest,
        scanned consumers: [ConsumerRunner],
        _ topic: TopicConsumers,
        _ slot: GroupSlot,
        completion: @escaping (APIError?) -> Void
    ) {
        topic.whenScanned(consumers, recounts: true) { [unowned self] isScanned in
            guard isScanned else {
                return completion(topic.hasMemory ? .unavailable : .consumerMemoryFull)
            }
            responder.scheduler.submit(request) { [unowned self] isAdmitted in
                guard service[slot] === topic else { return completion(.unavailable) }
                guard isAdmitted else { return completion(.tooManyRequests) }
                // A consumer may have begun another scan while the response waited for its turn.
                var isAtOnce = true
                topic.whenScanned(consumers, recounts: false) { [unowned self] isScanned in
                    guard isScanned else { return completion(.unavailable) }
                    guard !isAtOnce else { return completion(nil) }
                    whenDue(request, scanned: consumers, topic, slot, completion: completion)
                }
                isAtOnce = false
            }
        }
    }

    private func write(
        _ consumer: ConsumerRunner,
        _ slot: GroupSlot,
        _ stream: StreamInfo,
        explains: Bool,
        into json: inout JSONWriter
    ) {
        (explains ? consumer.explainedInfo() : consumer.info()).writeFields(
            into: &json,
            stream: groups[slot].configuration.name,
            now: shard.clock.estimate,
            explains: explains
        )
        if consumer.isPendingEstimated { json.field("wiber_pending_is_estimate", true) }
        json.object("cluster", stream.writeCluster)
    }

    private func report(
        to request: APIRequest,
        on consumer: ConsumerRunner,
        _ topic: TopicConsumers,
        _ slot: GroupSlot,
        _ body: @escaping (inout JSONWriter) -> Void
    ) {
        guard service[slot] === topic else { return responder.fail(request, .unavailable) }
        whenDue(request, scanned: [], topic, slot) { [unowned self] error in
            if let error { return responder.fail(request, error) }
            guard topic[request.consumer] === consumer else {
                return responder.fail(request, .unavailable)
            }
            respond(to: request, after: [consumer], topic, body)
        }
    }

    /// Makes a response now, and sends it once the state of `consumers` is committed.
    private func respond(
        to request: APIRequest,
        after consumers: [ConsumerRunner],
        _ topic: TopicConsumers,
        completion: @escaping (Bool) -> Void = { _ in },
        _ body: (inout JSONWriter) -> Void
    ) {
        let json = responder.encode(request, body)
        if Mutant.infoFromMemory.isOn, request.endpoint == .consumerInfo {
            return responder.respond(to: request, json: json)
        }
        responder.scheduler.chargeUnsent(json.count)
        topic.whenCommitted(consumers) { [responder] isCommitted in
            responder.scheduler.chargeUnsent(-json.count)
            if isCommitted {
                responder.respond(to: request, json: json)
            } else {
                responder.fail(request, .unavailable)
            }
            completion(isCommitted)
        }
    }
}
