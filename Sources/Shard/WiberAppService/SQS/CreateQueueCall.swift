import WiberAppProtocol
import WiberBase
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberSQS

/// Performs `CreateQueue`, which also completes a queue that another request has begun.
final class CreateQueueCall {
    private let call: SQSCall
    private let name: QueueName
    private let changes: QueueChanges
    private let plan: QueuePlan
    /// The refusal of each request of the plan, which stands unless another request has won a race.
    private var refusals: [Endpoint: Problem] = [:]

    init(_ call: SQSCall) throws(Problem) {
        self.call = call
        let parameters = call.request.parameters
        guard let name = QueueName(parameters.bytes("QueueName") ?? []) else {
            throw .invalid("Invalid QueueName: use 1 to 80 letters, digits, - or _.")
        }
        self.name = name
        changes = try QueueChanges(parameters.record("Attributes"))
        guard !name.isFIFO else {
            throw .invalid("Only the name of a FIFO queue ends with .fifo.")
        }
        var plan: QueuePlan
        do { plan = try QueuePlan(name.topic.text, changes.settingsOfNewQueue) } catch {
            throw Problem(.invalidAttributeValue, error.text)
        }
        var notes = QueueNotes([:])
        try notes.add(tags: parameters.record("tags"))
        plan.setMetadata(notes.metadata)
        self.plan = plan
    }

    func start() throws(Problem) {
        if !call.mayUse(name) { try requirePermissions() }
        call.whenCurrent { [self] () throws(Problem) in
            guard let group = call.topic(of: name) else { return try send(plan.requests[...]) }
            guard group.configuration.intended.isJobQueue else {
                let text = "Topic \(name.topic) exists, and is not a queue. Choose another name."
                throw Problem(.queueNameExists, text)
            }
            call.withQueue(name, compare)
        }
    }

    private func requirePermissions() throws(Problem) {
        for step in plan.requests { try call.require(step.fullSubject) }
    }

    private func send(_ steps: ArraySlice<QueuePlan.Request>) throws(Problem) {
        guard let step = steps.first else { return respond() }
        if let refusal = refusals[step.endpoint] { throw refusal }
        try requirePermissions()
        try call.ask(step, for: name) { [self] outcome throws(Problem) in
            guard case .failure(let error) = outcome else { return try send(steps.dropFirst()) }
            refusals[step.endpoint] = Problem(error)
            try start()
        }
    }

    private func compare(with queue: Group) throws(Problem) {
        var report = QueueReport(name, queue, call)
        let topic = queue.configuration
        let tags = QueueNotes(topic.stream.metadata).tags.entries
        guard call.request.parameters.record("tags").entries.allSatisfy(tags.contains) else {
            throw difference("its tags", "TagQueue")
        }
        try call.withConsumer(of: name) { [self] consumer throws(Problem) in
            report.consumer = consumer ?? plan.consumer
            for (attribute, text) in changes.values where report.text(of: attribute) != text {
                throw difference(attribute.rawValue, "SetQueueAttributes")
            }
            guard consumer == nil else { return respond() }
            // The consumer of another kind of queue needs other settings.
            guard topic.stream.queue?.usesUUIDs == true, topic.stream.queue?.keyToken == 2,
                plan.requests.allSatisfy({ call.exchange.mayPublish($0.fullSubject) })
            else { return call.recover(from: .incomplete(name), with: start) }
            try send(plan.requests.drop { !$0.endpoint.isConsumerRequest })
        }
    }

    private func difference(_ part: String, _ remedy: String) -> Problem {
        let text = "Queue \(name) exists with another value for \(part). Change it with \(remedy)."
        return Problem(.queueNameExists, text)
    }

    private func respond() { call.respond(["QueueUrl": .text(call.site.url(of: name))]) }
}
