import WiberBase
import WiberConsumer
import WiberJSON
import WiberJetStream

/// The publisher, the worker and the operator of a queue with `ids: uuid` and a `delay`.
final class UUIDQueueWorkload {
    private static let queue = UUIDQueueChecker.queue
    private static let settings = [
        "replicas": "3", "key": "subject:2", "ids": "uuid", "dedup_scope": "queue",
        "delay": "200ms", "ack_wait": "1s", "retry": "300ms", "attempts": "none",
    ]

    private let checker = UUIDQueueChecker()
    private let session: NATSSession
    private var random: RandomSource
    /// The requests that have yet to succeed before the queue exists.
    private var creation: ArraySlice<QueuePlan.Request>
    private var idCount: UInt64 = 0
    private var subscription = 0

    init(in world: World) {
        random = RandomSource(seed: world.random.next())
        session = NATSSession(name: Self.queue, seed: random.next())
        do throws(QueuePlan.Invalid) {
            creation = try QueuePlan(Self.queue, Self.settings).requests[...]
        } catch {
            preconditionFailure("the settings are invalid: \(error)")
        }
        world.checker.uuidQueue = checker
    }

    /// Sends random requests until the faults are over.
    func live(_ world: World) {
        // The next step also keeps this client alive for its last replies.
        world.after(random.draw(1_000_000...200_000_000)) { [self] in live($0) }
        guard !world.areFaultsOver else { return }
        if !session.isOpen { session.connect(world) }
        guard creation.isEmpty else { return create(world) }
        switch random.draw(0...99) {
        case 0...34: for _ in 0..<random.draw(1...3) { publish(world) }
        case 35...36: purge(world)
        case 37...38: session.disconnect(world)
        default: pull(world)
        }
    }

    private func create(_ world: World) {
        guard let request = creation.first else { return }
        let index = creation.startIndex
        session.request("$JS.API.\(request.subject)", request.payload, world) {
            [unowned self] reply, _ in
            if !reply.isRefusal, creation.startIndex == index { creation.removeFirst() }
        }
    }

    private func publish(_ world: World) {
        let isRepeat = idCount > 0 && random.chance(perMille: 400)
        if !isRepeat { idCount += 1 }
        let id =
            "@\(isRepeat ? random.draw(max(1, idCount - min(idCount, 20))...idCount) : idCount)"
        var headers = ["Nats-Msg-Id: \(id)"]
        if random.chance(perMille: 500) { headers.append("Wiber-Delay: 0s") }
        let subject = "\(Self.queue).k\(random.draw(1...3))"
        let start = world.now
        session.request(subject, Array(id.utf8), headers: headers, world) {
            [checker] reply, world in
            guard !reply.isRefusal else { return }
            let sequence = JSONObject(reply.payload)?.number("seq")
            checker.acknowledged(id, as: sequence, reply, since: start, world)
        }
    }

    private func pull(_ world: World) {
        var request = PullRequest()
        request.batch = random.draw(1...4)
        request.expiry = 500_000_000
        request.wantsTimes = true
        let inbox = session.newSubject()
        let start = world.now
        session.drain(subscription, world)
        subscription = session.subscribe(inbox, world) { [unowned self] message, world in
            guard message.status == nil, let receipt = message.reply else { return }
            checker.delivered(message, since: start, world)
            // Without an answer, the job runs until its lease ends.
            let answers: [JobAnswer?] = [
                nil, .done(result: nil), .failed(delay: nil, error: ""), .release(delay: 0),
                .extend(lease: 0, progress: nil),
            ]
            guard case let answer?? = random.pick(answers) else { return }
            session.publish(receipt, answer.payload, world)
        }
        let subject = "$JS.API.CONSUMER.MSG.NEXT.\(Self.queue).\(JobQueue.consumerName)"
        session.publish(subject, request.json, reply: inbox, world)
    }

    private func purge(_ world: World) {
        let confirm = checker.willPurge()
        let options = QueuePurgeRequest(removesRunning: true, freesIDs: true)
        let payload = QueuePurgeRequest.table.encode(options)
        session.request("$JS.API.QUEUE.PURGE.\(Self.queue)", payload, world) { reply, world in
            if !reply.isRefusal { confirm(world) }
        }
    }
}
