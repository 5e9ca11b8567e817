import WiberAppProtocol
import WiberBase
import WiberJSON
import WiberJetStream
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
                return try addCounts(to: report, wanted)
            }
            try call.withConsumer(of: name) { consumer throws(Problem) in
                report.consumer = consumer
                try addCounts(to: report, wanted)
            }
        }
    }

    private func addCounts(to report: QueueReport, _ wanted: [QueueAttribute]) throws(Problem) {
        guard wanted.contains(where: \.isCount), call.exchange.mayPublish(name.subject(.queueInfo))
        else { return respond(report, wanted) }
        try withCounts { info in
            var report = report
            report.info = info
            respond(report, wanted)
        }
    }

    private func withCounts(_ body: @escaping (QueueInfo) throws(Problem) -> Void) throws(Problem) {
        let request = RepeatedRequests.Request(subject: name.subject(.queueInfo), payload: [])
        try call.ask(request, repeating: .afterSilence(name)) { outcome throws(Problem) in
            let info = Result { () throws(APIError) in try QueueInfo.table.decode(try outcome.get())
            }
            try body(try info.mapError(Problem.init).get())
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
        let now = call.shard.time.wall.rawValue / 1_000_000_000
        try edit(changes) { notes in
            notes.modified = now
            notes.keepPolicies(of: changes)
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
        let again = { () throws(Problem) in try edit(changes, annotate) }
        call.withQueue(name, isCurrent: true) { queue throws(Problem) in
            let topic = queue.configuration
            try check(changes, of: topic.stream.queue ?? JobQueue())
            try call.withConsumer(of: name) { consumer throws(Problem) in
                let old = QueuePlan(topic: topic, consumer: consumer)
                var new = old
                var notes = QueueNotes(topic.stream.metadata)
                try annotate(&notes)
                new.setMetadata(notes.metadata)
                do throws(QueuePlan.Invalid) { try new.change(changes.settings) } catch {
                    throw Problem(.invalidAttributeValue, error.text)
                }
                try apply(new, after: old, again: again)
            }
        }
    }

    private func check(_ changes: QueueChanges, of queue: JobQueue) throws(Problem) {
        try changes.check(forFIFO: queue.isFIFO)
        try QueueChanges.checkThroughput(
            limit: changes.settings["throughput_limit"] ?? queue.throughputLimit.rawValue,
            scope: changes.settings["dedup_scope"] ?? queue.dedupScope.rawValue
        )
    }

    private func apply(
        _ new: QueuePlan,
        after old: QueuePlan,
        again: @escaping SQSCall.Step
    ) throws(Problem) {
        let steps = new.updates(from: old)[...]
        for step in steps { try call.require(step.fullSubject) }
        guard new.needsNoDelayedJobs(after: old) else { return try send(steps, again: again) }
        try withCounts { info throws(Problem) in
            guard info.jobs.delayed == 0 else {
                let text =
                    "Cannot lower DelaySeconds of an ordered queue: new messages would overtake the"
                    + " delayed ones. Wait until none is delayed."
                throw Problem(.invalidAttributeValue, text)
            }
            try send(steps, again: again)
        }
    }

    private func send(
        _ steps: ArraySlice<QueuePlan.Request>,
        again: @escaping SQSCall.Step
    ) throws(Problem) {
        guard let step = steps.first else { return call.respond() }
        try call.ask(step, for: name) { outcome throws(Problem) in
            guard case .failure(let error) = outcome else {
                return try send(steps.dropFirst(), again: again)
            }
            guard error == .settingsChanged else { throw Problem(error) }
            call.recover(from: .unavailable(error.text), with: again)
        }
    }
}
