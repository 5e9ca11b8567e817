import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberCluster
import WiberFrontend
import WiberJetStream
import WiberReplica
import WiberSQS
import WiberShardContext

/// One request of Amazon SQS, which hides an election from its client
/// (docs/design/sqs.md#the-adapter).
///
/// botocore gives up within 0.15 seconds, so the node repeats each step that has failed for a
/// temporary cause. Every step must therefore be safe to repeat.
final class SQSCall {
    typealias Step = () throws(Problem) -> Void

    private static let firstPause = Instant.Span.milliseconds(50)
    private static let pauseMax = Instant.Span.milliseconds(400)

    let exchange: Exchange
    let request: Request
    /// The time at which the client gets the status 503.
    var end: Instant
    /// The latest temporary failure.
    var trouble = Exchange.silence
    private var pause = firstPause

    private init(_ request: Request, _ exchange: Exchange) {
        self.request = request
        self.exchange = exchange
        end = exchange.context.shard.now + Exchange.replyTime
    }

    static func start(_ body: UnsafeRawBufferPointer, _ exchange: Exchange) throws(Problem) {
        exchange.context.shard.work.charge(bytes: 8 * body.count + 1_024)
        let call = SQSCall(try Request(exchange.head, body: body), exchange)
        exchange.heldBytes = body.count
        exchange.context.writer.sqs.count(call.request.operation)
        call.setDeadline()
        try call.perform()
    }

    private func perform() throws(Problem) {
        if request.operation != .getCallerIdentity, request.encoding == .query,
            (try? RequestSignature(exchange.head))?.isForSTS == true
        {
            let text =
                "A signature for STS permits only GetCallerIdentity. Sign for the service sqs."
            throw Problem(.signatureDoesNotMatch, text)
        }
        switch request.operation {
        case .getCallerIdentity: respond(Site.identity(of: userName))
        case .sendMessage, .sendMessageBatch: try SendCall(self).start()
        case .receiveMessage: try ReceiveCall(self).start()
        case .deleteMessage, .deleteMessageBatch, .changeMessageVisibility,
            .changeMessageVisibilityBatch:
            try AnswerCall(self).start()
        case .createQueue: try CreateQueueCall(self).start()
        case .getQueueAttributes: try AttributesCall(self).get()
        case .setQueueAttributes: try AttributesCall(self).set()
        case .listQueueTags: try AttributesCall(self).listTags()
        case .tagQueue, .untagQueue: try AttributesCall(self).changeTags()
        case .getQueueURL: try CatalogCall(call: self).getURL()
        case .listQueues: try CatalogCall(call: self).list()
        case .purgeQueue: try CatalogCall(call: self).purge()
        case .deleteQueue: try CatalogCall(call: self).delete()
        case .listDeadLetterSourceQueues: try CatalogCall(call: self).listSources()
        case .startMessageMoveTask: try MoveTaskCall(call: self).start()
        case .listMessageMoveTasks: try MoveTaskCall(call: self).list()
        case .cancelMessageMoveTask: try MoveTaskCall(call: self).cancel()
        case .addPermission, .removePermission:
            let text = "Wiber has no policies. Give each user its permissions with `wiber user`."
            throw Problem(.unsupportedOperation, text)
        }
    }

    var shard: ShardContext { exchange.context.shard }

    var userName: ByteString? { exchange.client.session.identity?.user?.name }

    var site: Site {
        Site(
            exchange.head,
            isEncrypted: exchange.client.session.identity?.tlsVersion != nil,
            publicURL: exchange.context.settings.publicURL
        )
    }

    /// The ID that an SDK keeps when it repeats a request.
    ///
    /// The SDKs for PHP and for Android have the second spelling.
    var invocationID: ArraySlice<UInt8>? {
        let id = exchange.head["amz-sdk-invocation-id"] ?? exchange.head["aws-sdk-invocation-id"]
        return id?.isEmpty == false ? id : nil
    }

    func randomUUID() -> [UInt8] { exchange.context.writer.sqs.randomUUID() }

    func respond(_ result: Record = [:]) {
        exchange.respond(exchange.context.writer.sqs.response(result, to: request))
    }

    // MARK: Time

    /// Ends the request at ``end``, with `respond` or else with the latest failure.
    func setDeadline(_ respond: Step? = nil) {
        exchange.setDeadline(in: end.since(min(end, shard.now))) { [self] in
            exchange.abandonPull()
            guard let respond else { return exchange.fail(trouble) }
            exchange.attempt(respond)
        }
    }

    /// Whether the request should go on after a failure.
    func mayRepeat(after problem: Problem) -> Bool {
        if Mutant.sqsRequestNotRepeated.isOn { return false }
        return problem.isTransient && problem.status != 507 && shard.now < end && !shard.isStopping
    }

    /// Runs `step` after a pause if the failure is temporary, and otherwise answers with it.
    func recover(from problem: Problem, with step: @escaping Step) {
        guard mayRepeat(after: problem) else { return exchange.fail(problem) }
        trouble = problem
        exchange.setTimer(in: pause) { [self] in exchange.attempt(step) }
        pause = min(Instant.Span(nanoseconds: 2 * pause.nanoseconds), Self.pauseMax)
    }

    // MARK: Queues

    /// Runs `step` once this node knows every queue that exists now.
    func whenCurrent(_ step: @escaping Step) {
        exchange.context.lookups.lookUp { [self] result in
            exchange.later { [self] in
                switch result {
                case .current: exchange.attempt(step)
                case .busy(let text), .late(let text):
                    recover(from: .unavailable(text)) { [self] in whenCurrent(step) }
                }
            }
        }
    }

    /// Returns the account's topic for a queue, as far as this node knows.
    func topic(of name: QueueName) -> Group? {
        exchange.slot(named: name.topic.utf8).map { exchange.context.groups[$0] }
    }

    /// Calls `body` with an active queue; with `isCurrent`, it has all confirmed changes.
    func withQueue(
        _ name: QueueName,
        isCurrent: Bool = false,
        _ body: @escaping (Group) throws(Problem) -> Void
    ) {
        if !isCurrent, let group = topic(of: name), group.configuration.isJobQueue {
            return exchange.attempt { () throws(Problem) in try body(group) }
        }
        whenCurrent { [self] () throws(Problem) in
            guard let group = topic(of: name), group.configuration.intended.isJobQueue else {
                throw name.missing
            }
            guard group.configuration.isJobQueue else {
                throw .unavailable(group.configuration.inertText)
            }
            try body(group)
        }
    }

    // MARK: Permissions

    /// Refuses a user who may not publish to `subject`, before it learns which queues exist.
    func require(_ wanted: @autoclosure () -> [UInt8]) throws(Problem) {
        guard exchange.client.isRestricted, case let subject = wanted(),
            !exchange.mayPublish(subject)
        else { return }
        exchange.client.logDenial(of: subject)
        throw Problem(.accessDenied, Problem.needsPermission(toPublishTo: subject).detail + remedy)
    }

    /// The usual cause of a missing permission.
    private var remedy: String {
        switch request.operation {
        case .sendMessage, .sendMessageBatch: " The preset publisher:QUEUE includes it."
        case .receiveMessage: " The preset worker:QUEUE includes it."
        case .createQueue:
            " Or create the queue with `wiber queue add QUEUE --sqs`, and give the user the preset"
                + " publisher:QUEUE or worker:QUEUE."
        case _: ""
        }
    }

    /// Whether the user may send to a queue, receive from it or describe it.
    func mayUse(_ name: QueueName) -> Bool {
        guard let permissions = exchange.client.permissions else { return true }
        let start = name.topic.utf8 + ".".utf8
        let rules = permissions.publish.allow?.map { Array($0.description.utf8) } ?? []
        shard.work.charge(steps: 16 + 8 * rules.count)
        let subjects = [
            start + NewMessage.keyWithoutGroup, name.subject(.pull), name.subject(.queueInfo),
            name.subject(.streamInfo),
        ]
        return subjects.contains(where: exchange.mayPublish)
            || rules.contains { $0.starts(with: start) && permissions.mayPublish(toAll: $0) }
    }
}

extension QueueName {
    /// Returns the subject of a request about the queue, or about its consumer.
    func subject(_ endpoint: Endpoint) -> [UInt8] { endpoint.subject(ofQueue: topic.utf8) }
}
