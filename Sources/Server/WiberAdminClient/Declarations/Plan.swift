import WiberBase
package import WiberConfig
import WiberJSON
import WiberJetStream
package import WiberManagementAPI
import WiberNodeClient
import WiberSettings

/// The requests that make one account match a declaration.
///
/// It is computed without I/O, so that `--dry-run` shows exactly the changes of a real run. The
/// node decides whether they are valid (docs/design/metadata.md#checking-a-plan).
package struct Plan {
    /// The order of requests, in which nothing is taken away before its replacement exists.
    package enum Phase: Comparable, Sendable {
        /// Topics are created, and get all settings that cannot harm the later phases.
        case prepare
        /// The consumers of a work queue give up subjects, of which each can have only one.
        case releaseFilters
        /// Consumers are created, so that interest retention keeps their messages.
        case addConsumers
        /// The other consumers are changed.
        case changeConsumers
        /// Queues give up their dead-letter queues, now that they have their new attempts.
        case unlink
        /// Topics give up the subjects that others need.
        case releaseSubjects
        /// Topics get their subjects, their sources and interest retention.
        case open
        /// Queues get their dead-letter queues, from the end of each chain, so that no cycle forms.
        case link(depth: Int)
        /// Schedules are set, now that their queues have their subjects.
        case schedule
        /// The remaining deletions.
        case delete
        /// Queues give up the subjects of their former schedules.
        case releaseSchedules
    }

    /// A request to the HTTP API.
    package struct Request {
        /// Its place among the requests of all steps.
        package let phase: Phase
        /// The route, its arguments and its body.
        package let call: PlanStep

        init(
            _ action: PlanStep.Action,
            _ topic: ByteString,
            consumer: String? = nil,
            schedule: String? = nil,
            body: [UInt8]? = nil,
            in phase: Phase
        ) {
            self.phase = phase
            call = PlanStep(
                action,
                topic: topic.text,
                consumer: consumer,
                schedule: schedule,
                body: body.flatMap { JSONObject($0) }
            )
        }
    }

    /// The change of one topic, bucket or consumer.
    package struct Step {
        /// The kind of change.
        package enum Action: String { case create, update, delete }

        /// The kind of change.
        package let action: Action
        /// The thing that changes, such as `consumer orders/billing`.
        package let target: String
        /// A line for each setting that changes.
        package var details: [String] = []
        /// Whether the cluster keeps or accepts less afterwards, unless the step is a deletion.
        package var shrinks = false
        /// The reason why no request can make the change, or why the node would refuse one.
        package var refusal: String?
        /// The requests, in their order.
        package var requests: [Request] = []

        mutating func note(_ key: String, _ old: String, _ new: String, shrinks: Bool) {
            details.append("\(key): \(old) -> \(new)" + (shrinks ? " (shrinks)" : ""))
            self.shrinks = self.shrinks || shrinks
        }
    }

    /// The steps, in the order of the file, and then the deletions of topics.
    package private(set) var steps: [Step] = []
    /// The number of topics, buckets and consumers that already match.
    package private(set) var matchCount = 0

    private let captured: SubjectOwners
    private let wanted: SubjectOwners

    /// Compares the entries of one account with its state.
    package init(_ entries: [Declaration.Entry], _ state: AccountState) {
        (captured, wanted) = (.init(state.topics.map(\.settings)), .init(entries.map(\.topic)))
        var unlisted = Dictionary(state.topics.map { ($0.settings.name, $0) }) { $1 }
        let names = Set(entries.map(\.topic.name)).union(unlisted.keys)
        var uses: [ByteString: String] = [:]
        let links = DeadQueuePlan(entries, state)
        for entry in entries {
            let current = unlisted.removeValue(forKey: entry.topic.name)
            var step = current.map { update($0, to: entry) } ?? create(entry)
            let consumers = ConsumerPlan(entry, current, state, topics: names)
            for name in consumers.deadLetterTopics {
                uses[name] = "takes the dead letters of \(Self.title(entry.topic))"
            }
            links.complete(&step, of: entry.topic, replacing: current?.settings)
            if let name = entry.topic.stream.queue?.deadQueue {
                uses[name] = "takes the dead jobs of \(Self.title(entry.topic))"
            }
            for origin in entry.topic.stream.copying.origins where !origin.isRemote {
                uses[origin.name] = "is an origin of \(Self.title(entry.topic))"
                guard !names.contains(origin.name), !step.details.isEmpty else { continue }
                step.details.append(
                    "Warning: the origin \(origin.name) does not exist. The copy waits for it."
                )
            }
            for step in [step] + consumers.steps + Self.scheduleSteps(entry, current) {
                let matches = step.action == .update && step.details.isEmpty && step.refusal == nil
                if matches { matchCount += 1 } else { steps.append(step) }
            }
        }
        for topic in state.topics.filter({ $0.obstacle == nil }).map(\.settings)
        where unlisted[topic.name] != nil {
            let isInTheWay = wanted.owner(ofAny: topic.subjects, besides: topic.name) != nil
            let phase: Phase = isInTheWay ? .releaseSubjects : .delete
            let request = Request(.deleteTopic, topic.name, in: phase)
            var step = Step(action: .delete, target: Self.title(topic), requests: [request])
            step.refusal = uses[topic.name].map {
                "It \($0). Add it to the file, or delete it with `wiber topic rm`."
            }
            steps.append(step)
        }
    }

    private static func title(_ topic: TopicConfiguration) -> String {
        guard !topic.isJobQueue else { return "queue \(topic.name)" }
        return TopicKind.bucket(of: topic.name).map { "bucket \($0.name)" } ?? "topic \(topic.name)"
    }

    static func object(_ write: (inout JSONWriter) -> Void) -> [UInt8] {
        var json = JSONWriter()
        json.object(write)
        return json.bytes
    }

    /// Returns the request for some changes of a topic, unless there are none.
    static func patch(
        _ topic: ByteString,
        _ changes: TopicChanges,
        in phase: Phase
    ) -> [Request] {
        guard changes != TopicChanges() else { return [] }
        let body = object { json in
            changes.write(into: &json)
            if let sources = changes.sources {
                json.array("sources", sources) { $0.rawValue($1.json) }
            }
        }
        return [Request(.updateTopic, topic, body: body, in: phase)]
    }

    private func create(_ entry: Declaration.Entry) -> Step {
        let topic = entry.topic
        var step = Step(action: .create, target: Self.title(topic))
        step.details = entry.replicas.map { ["replicas: \($0)"] } ?? []
        let lines = entry.changes(fromBucket: true).entries.map {
            "\($0.path): \($0.spelled($1).yaml)"
        }
        step.details += topic.isJobQueue ? entry.queueLines : lines
        step.details += topic.stream.copying.origins.map {
            "\(topic.isMirror ? "mirror" : "source"): \($0.yaml)"
        }
        var first = entry
        first.topic.stream.queue?.deadQueue = nil
        if captured.owner(ofAny: topic.subjects, besides: topic.name) != nil {
            first.topic.subjects = []
        }
        if topic.stream.retentionPolicy == .interest, !entry.consumers.isEmpty {
            first.topic.stream.retentionPolicy = .limits
        }
        let body = Self.object { json in
            json.field("name", topic.name)
            if let replicas = entry.replicas { json.field("replicas", UInt64(replicas)) }
            first.changes(fromBucket: false).write(into: &json)
            if let queue = first.topic.stream.queue {
                json.object("queue") { json in
                    for (name, text) in queue.statedTexts { json.field(name, text) }
                }
            }
            if let mirror = topic.stream.copying.mirror {
                json.key("mirror")
                json.rawValue(mirror.json)
            }
            guard !topic.stream.copying.sources.isEmpty else { return }
            json.array("sources", topic.stream.copying.sources) { $0.rawValue($1.json) }
        }
        step.requests =
            [Request(.createTopic, topic.name, body: body, in: .prepare)]
            + Self.patch(topic.name, TopicChanges(from: first.topic, to: topic), in: .open)
        return step
    }

    private func update(_ current: AccountState.Topic, to entry: Declaration.Entry) -> Step {
        let (old, new) = (current.settings, entry.topic)
        var step = Step(action: .update, target: Self.title(old))
        if let obstacle = current.obstacle {
            step.refusal = "It cannot be changed, because \(obstacle)."
            return step
        }
        var (first, last, release) = (TopicChanges(), TopicChanges(), TopicChanges())
        for (setting, value) in TopicChanges(from: old, to: new).entries {
            // A node reports whole milliseconds.
            if case .duration = setting.kind,
                old[setting].number == value.number.map({ $0 - $0 % 1_000_000 })
            {
                continue
            }
            let texts = [old[setting], value].map {
                $0 == .unset ? "none" : setting.spelled($0).yaml
            }
            let shrinks = setting.shrinks(from: old[setting], to: value)
            step.note(setting.path, texts[0], texts[1], shrinks: shrinks)
            let isLast = setting.kind == .subjects || setting.path == "retention.policy" && shrinks
            if isLast { last[setting.path] = value } else { first[setting.path] = value }
        }
        let removed = old.subjects.filter { !new.subjects.contains($0) }
        if wanted.owner(ofAny: removed, besides: old.name) != nil {
            release["subjects"] = .list(old.subjects.filter(new.subjects.contains))
        }
        last.sources = compareOrigins(old.stream.copying, new.stream.copying, &step)
        step.requests = Self.patch(old.name, first, in: .prepare)
        compareQueues(old, new, &step)
        if let count = entry.replicas, count != old.replicas {
            step.note("replicas", "\(old.replicas)", "\(count)", shrinks: count < old.replicas)
            let body = Self.object { $0.field("replicas", UInt64(count)) }
            step.requests.append(Request(.setReplicas, old.name, body: body, in: .prepare))
        }
        let closing: [Request] = Self.keepSubjects(of: current.schedules, in: &last, for: new)
        step.requests +=
            Self.patch(old.name, release, in: .releaseSubjects)
            + Self.patch(old.name, last, in: .open) + closing
        return step
    }

    /// Notes the differences in the settings that make a topic a job queue.
    private func compareQueues(
        _ current: TopicConfiguration,
        _ declared: TopicConfiguration,
        _ step: inout Step
    ) {
        guard current.stream.queue != declared.stream.queue else { return }
        guard let old = current.stream.queue, let new = declared.stream.queue else {
            let list = current.isJobQueue ? "queues" : "topics"
            step.refusal = "Topics and queues cannot be converted. List it under `\(list)`."
            return
        }
        for (before, after) in zip(old.texts, new.texts) where before.text != after.text {
            let shrinks = JobQueue.Setting(rawValue: before.name).map { old.shrinks($0, to: new) }
            step.note(before.name, before.text, after.text, shrinks: shrinks == true)
        }
        if let refusal = old.refusal(ofChangeTo: new) {
            step.refusal = refusal
            return
        }
        var first = new
        first.deadQueue = old.deadQueue
        guard first != old else { return }
        let body = Self.object { json in
            json.object("queue") { json in
                // A setting that matches is left out, so that the request cannot undo an edit.
                for setting in JobQueue.Setting.editable
                where first.text(of: setting) != old.text(of: setting) {
                    json.field(setting.rawValue, first.text(of: setting))
                }
            }
        }
        step.requests.append(Request(.updateTopic, current.name, body: body, in: .prepare))
    }

    /// Notes the differences between the origins, and returns the new sources if those differ.
    private func compareOrigins(
        _ old: TopicConfiguration.Copying,
        _ new: TopicConfiguration.Copying,
        _ step: inout Step
    ) -> [TopicConfiguration.Origin]? {
        func matches(_ have: TopicConfiguration.Origin, _ want: TopicConfiguration.Origin) -> Bool {
            have.key == want.key && (want.mode == .standard || want.mode == have.mode)
                && have.deliverPrefix == want.deliverPrefix
        }
        let added = new.origins.filter { want in !old.origins.contains { matches($0, want) } }
        let removed = old.origins.filter { have in !new.origins.contains { matches(have, $0) } }
        let keepsKind = (old.mirror == nil) == (new.mirror == nil)
        let restarted = new.origins.first { want in
            old.origins.contains {
                $0.key == want.key
                    && ($0.startSequence, $0.startTime) != (want.startSequence, want.startTime)
            }
        }
        if let restarted {
            step.details.append("origin: \(restarted.yaml)")
            step.refusal =
                "The start of a copy cannot be changed. `wiber export` shows the current one."
        }
        guard !added.isEmpty || !removed.isEmpty || !keepsKind else { return nil }
        guard old.mirror == nil, new.mirror == nil else {
            step.note(
                "mirror",
                old.mirror?.yaml ?? "none",
                new.mirror?.yaml ?? "none",
                shrinks: false
            )
            step.refusal =
                "A mirror cannot be added or changed. To end one, run `wiber topic promote`."
            return nil
        }
        for origin in removed { step.note("source", origin.yaml, "none", shrinks: true) }
        for origin in added { step.note("source", "none", origin.yaml, shrinks: false) }
        return new.sources.map { want in old.sources.first { matches($0, want) } ?? want }
    }
}

/// The subjects of some topics, by their first token, which is never a wildcard.
private struct SubjectOwners {
    private var entries: [Substring?: [(subject: SubjectFilter, topic: ByteString)]] = [:]

    init(_ topics: [TopicConfiguration]) {
        for topic in topics {
            for text in topic.subjects.map(\.text) {
                guard let subject = SubjectFilter(text) else { continue }
                entries[text.split(separator: ".").first, default: []].append((subject, topic.name))
            }
        }
    }

    /// Returns another topic with a subject that overlaps one of these.
    func owner(ofAny subjects: [ByteString], besides topic: ByteString) -> ByteString? {
        subjects.lazy.map(\.text).compactMap { text in
            entries[text.split(separator: ".").first]?
                .first { $0.topic != topic && $0.subject.overlaps(text) }?.topic
        }.first
    }
}
