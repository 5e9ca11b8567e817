import WiberAppProtocol
import WiberBase
import WiberCluster
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberJetStreamService
import WiberMeta
import WiberReplica
import WiberSQS
import WiberShardContext

/// Performs `CreateQueue`, which succeeds if the queue exists with the given attributes.
final class CreateQueueCall {
    private let call: SQSCall
    private let name: QueueName
    private let changes: QueueChanges
    private let plan: QueuePlan
    /// The editor's refusal, which stands unless another request has created the queue meanwhile.
    private var refusal: Problem?

    init(_ call: SQSCall) throws(Problem) {
        self.call = call
        let parameters = call.request.parameters
        guard let name = QueueName(parameters.bytes("QueueName") ?? []) else {
            throw .invalid(
                "Invalid QueueName: use 1 to 80 letters, digits, - or _, and for a FIFO"
                    + " queue the ending .fifo."
            )
        }
        self.name = name
        changes = try QueueChanges(parameters.record("Attributes"))
        guard name.isFIFO == (changes.isFIFO == true) else {
            throw .invalid(
                "A FIFO queue needs a name that ends with .fifo, and the attribute FifoQueue with"
                    + " true. Give both, or neither."
            )
        }
        try changes.check(forFIFO: name.isFIFO)
        try changes.checkEncryption(isDeclared: call.exchange.context.settings.isVolumeEncrypted)
        let settings = changes.settingsOfNewQueue
        try QueueChanges.checkThroughput(
            limit: settings["throughput_limit"],
            scope: settings["dedup_scope"]
        )
        var plan: QueuePlan
        do { plan = try QueuePlan(name.topic.text, settings) } catch {
            throw Problem(.invalidAttributeValue, error.text)
        }
        var notes = QueueNotes([:])
        try notes.add(tags: parameters.record("tags"))
        notes.keep(changes)
        notes.firstAckWait = settings["ack_wait"]
        plan.setMetadata(notes.metadata)
        self.plan = plan
    }

    func start() throws(Problem) {
        if !call.mayUse(name) { try requirePermissions() }
        call.whenCurrent { [self] () throws(Problem) in
            guard let group = call.topic(of: name) else { return try askEditor() }
            guard group.configuration.intended.isJobQueue else {
                let text = "Topic \(name.topic) exists, and is not a queue. Choose another name."
                throw Problem(.queueNameExists, text)
            }
            call.withQueue(name, compare)
        }
    }

    private func requirePermissions() throws(Problem) {
        try call.require(name.subject(.streamCreate))
        try call.require(name.subject(.consumerCreate))
    }

    private func askEditor() throws(Problem) {
        try requirePermissions()
        var topic = plan.topic
        topic.account = call.exchange.client.account
        // Frameworks create their queues unasked, and must not start to work on a standby.
        if let text = call.exchange.context.meta.state.refusal(byRoleOfImplicit: topic) {
            throw .unavailable(text)
        }
        if let refusal { throw refusal }
        call.exchange.context.queues.create(
            plan,
            given: changes.settings,
            by: call.caller(for: name),
            then: call.resuming(again: start) { [self] result throws(Problem) in
                guard case .failure(let error) = result else { return respond() }
                guard error.meansExisting else { throw Problem(error) }
                refusal = Problem(.queueNameExists, error.text)
                try start()
            }
        )
    }

    private func compare(with queue: Group) throws(Problem) {
        if name.isFIFO, queue.configuration.stream.queue?.isFIFO != true {
            let text = "Queue \(name) exists, and is not a FIFO queue. Choose another name."
            throw Problem(.queueNameExists, text)
        }
        var report = QueueReport(name, queue, call)
        let tags = QueueNotes(queue.configuration.stream.metadata).tags.entries
        guard call.request.parameters.record("tags").entries.allSatisfy(tags.contains) else {
            throw difference("its tags", "TagQueue")
        }
        let completion = call.resuming(again: start) {
            [self] (result: Result<QueuePlan, APIError>) throws(Problem) in
            if case .failure(let error) = result, error.code == APIError.consumerNotFound.code {
                return try askEditor()
            }
            report.consumer = try result.mapError(Problem.init).get().consumer
            for (attribute, text) in changes.values
            where !attribute.isSame(report.text(of: attribute), text) {
                throw difference(attribute.rawValue, "SetQueueAttributes")
            }
            respond()
        }
        call.exchange.context.queues.settings(of: queue.configuration, then: completion)
    }

    private func difference(_ part: String, _ remedy: String) -> Problem {
        let text = "Queue \(name) exists with another value for \(part). Change it with \(remedy)."
        return Problem(.queueNameExists, text)
    }

    private func respond() { call.respond(["QueueUrl": .text(call.site.url(of: name))]) }
}
