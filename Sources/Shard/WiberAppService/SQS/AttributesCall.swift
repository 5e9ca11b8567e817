import WiberAppProtocol
import WiberBase
import WiberJSON
import WiberJetStream
import WiberJetStreamService
import WiberReplica
import WiberSQS
import WiberShardContext

/// Reads and changes the attributes and the tags of a queue.
struct AttributesCall {
    private let call: SQSCall
    private let name: QueueName

    init(_ call: SQSCall) throws(Problem) {
        self.call = call
        name = try call.request.queue()
    }

    private var parameters: Record { call.request.parameters }

    // MARK: Reading

    func get() throws(Problem) {
        let names = parameters.list("AttributeNames").compactMap(\.bytes)
        let all = Array("All".utf8)
        let named = try names.filter { $0 != all }.map { name throws(Problem) in
            try QueueAttribute(name: name)
        }
        let countSubject = name.subject(.queueInfo)
        if named.contains(where: \.isCount) || !call.mayUse(name) { try call.require(countSubject) }
        let wanted = QueueAttribute.allCases.filter { names.contains(all) || named.contains($0) }
        call.withQueue(name, isCurrent: true) { queue throws(Problem) in
            var report = QueueReport(name, queue, call)
            guard wanted.contains(where: QueueReport.needsConsumer) else {
                return addCounts(to: report, wanted)
            }
            call.withConsumer(of: name) { consumer in
                report.consumer = consumer
                addCounts(to: report, wanted)
            }
        }
    }

    private func addCounts(to report: QueueReport, _ wanted: [QueueAttribute]) {
        guard wanted.contains(where: \.isCount), call.exchange.mayPublish(name.subject(.queueInfo))
        else { return respond(report, wanted) }
        call.ask(.queueInfo, about: name) { outcome throws(Problem) in
            let info = Result { () throws(APIError) in try QueueInfo.table.decode(try outcome.get())
            }
            var report = report
            report.info = try info.mapError(Problem.init).get()
            respond(report, wanted)
        }
    }

    private func respond(_ report: QueueReport, _ wanted: [QueueAttribute]) {
        var values: Record = [:]
        for attribute in wanted {
            values.add(ByteString(attribute.rawValue), report.text(of: attribute).map(Datum.text))
        }
        call.respond(["Attributes": values.isEmpty ? nil : .record(values)])
    }

    func listTags() throws(Problem) {
        try call.require(name.subject(.streamInfo))
        call.withQueue(name, isCurrent: true) { queue in
            let tags = QueueNotes(queue.configuration.stream.metadata).tags
            call.respond(["Tags": tags.isEmpty ? nil : .record(tags)])
        }
    }

    // MARK: Changing

    func set() throws(Problem) {
        let given = parameters.record("Attributes")
        guard !given.isEmpty else {
            throw Problem(.missingParameter, "The request must have at least one attribute.")
        }
        let changes = try QueueChanges(given)
        try changes.checkEncryption(isDeclared: call.exchange.context.settings.isVolumeEncrypted)
        let now = call.shard.time.wall.rawValue / 1_000_000_000
        try edit(changes) { notes in
            notes.modified = now
            notes.keep(changes)
        }
    }

    func changeTags() throws(Problem) {
        let added = parameters.record("Tags")
        let removed = parameters.list("TagKeys").compactMap(\.bytes)
        guard !added.isEmpty || !removed.isEmpty else {
            throw Problem(.missingParameter, "The request must have at least one tag.")
        }
        try edit(try QueueChanges([:])) { notes throws(Problem) in
            for key in removed { notes.remove(tag: key) }
            try notes.add(tags: added)
        }
    }

    private func edit(
        _ changes: QueueChanges,
        _ annotate: @escaping (inout QueueNotes) throws(Problem) -> Void
    ) throws(Problem) {
        try call.require(name.subject(.streamUpdate))
        let again: SQSCall.Step = { () throws(Problem) in try edit(changes, annotate) }
        // The reason in the words of SQS, for which the editor has no place.
        var refusal: Problem?
        let change: QueueEditor.Change = { plan throws(APIError) in
            do throws(Problem) { try apply(changes, annotate, to: &plan) } catch {
                refusal = error
                throw .badRequest
            }
        }
        call.withQueue(name) { _ in
            call.exchange.context.queues.edit(
                name.topic,
                by: call.caller(for: name),
                change,
                then: call.resuming(again: again) { result throws(Problem) in
                    guard case .failure(let error) = result else { return call.respond() }
                    throw refusal ?? Self.problem(error)
                }
            )
        }
    }

    private func apply(
        _ changes: QueueChanges,
        _ annotate: (inout QueueNotes) throws(Problem) -> Void,
        to plan: inout QueuePlan
    ) throws(Problem) {
        try check(changes, of: plan.topic.stream.queue ?? JobQueue())
        var notes = QueueNotes(plan.topic.stream.metadata)
        try annotate(&notes)
        plan.setMetadata(notes.metadata)
        do { try plan.change(changes.settings) } catch {
            throw Problem(.invalidAttributeValue, error.text)
        }
    }

    private static func problem(_ error: APIError) -> Problem {
        let breaksRule: Bool = error.status == 409 && !error.isConflict
        return breaksRule ? Problem(.invalidAttributeValue, error.text) : Problem(error)
    }

    private func check(_ changes: QueueChanges, of queue: JobQueue) throws(Problem) {
        try changes.check(forFIFO: queue.isFIFO)
        try QueueChanges.checkThroughput(
            limit: changes.settings["throughput_limit"] ?? queue.throughputLimit.rawValue,
            scope: changes.settings["dedup_scope"] ?? queue.dedupScope.rawValue
        )
    }
}
