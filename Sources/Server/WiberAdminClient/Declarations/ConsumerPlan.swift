import WiberBase
import WiberConfig
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberSettings

/// The part of a ``Plan`` for the consumers of one topic.
struct ConsumerPlan {
    /// A step for each consumer, which has no details if the consumer already matches.
    private(set) var steps: [Plan.Step] = []
    /// The dead-letter topics of the declared consumers.
    private(set) var deadLetterTopics: [ByteString] = []
    private let state: AccountState

    /// Compares the declared consumers with those of `current`, which is `nil` for a new topic.
    ///
    /// `topics` has the names of the topics that are declared or exist.
    init(
        _ entry: Declaration.Entry,
        _ current: AccountState.Topic?,
        _ state: AccountState,
        topics: Set<ByteString>
    ) {
        self.state = state
        guard current?.obstacle == nil else { return }
        let (topic, existing) = (entry.topic, current?.consumers ?? [])
        let isQueue = topic.stream.retentionPolicy == .workQueue
        var unlisted = Dictionary(existing.map { (ByteString($0.name), $0) }) { $1 }
        for new in entry.consumers {
            let old = unlisted.removeValue(forKey: ByteString(new.name))
            var step = Plan.Step(
                action: old == nil ? .create : .update,
                target: "consumer \(topic.name)/\(new.name)"
            )
            if let old {
                let body = compare(old, in: current?.settings ?? topic, new, in: topic, &step)
                let phase: Plan.Phase = isQueue ? .releaseFilters : .changeConsumers
                step.requests = [
                    .init(.updateConsumer, topic.name, consumer: new.name, body: body, in: phase)
                ]
            } else {
                step.details = new.settingLines
                step.requests = [
                    .init(.createConsumer, topic.name, body: new.json, in: .addConsumers)
                ]
            }
            let target = try? new.resolved(in: topic, ackPendingMax: nil, replacing: old)
                .deadLetterTopic
            if old == nil || !step.details.isEmpty, let target, !topics.contains(target) {
                step.refusal = "Its dead-letter topic \(target) does not exist. Add it to the file."
            }
            if let target { deadLetterTopics.append(target) }
            steps.append(step)
        }
        // In a work queue, a deletion may free the subject for which an update is waiting.
        let deletions = existing.filter { unlisted[ByteString($0.name)] != nil }.map { old in
            var step = Plan.Step(action: .delete, target: "consumer \(topic.name)/\(old.name)")
            if topic.stream.retentionPolicy == .interest {
                step.details = ["The messages that only this consumer needs are deleted with it."]
            }
            let phase: Plan.Phase = isQueue ? .releaseFilters : .delete
            step.requests = [.init(.deleteConsumer, topic.name, consumer: old.name, in: phase)]
            return step
        }
        steps = isQueue ? deletions + steps : steps + deletions
    }

    /// Notes the differences between two consumers, and returns the body of the update.
    private func compare(
        _ current: DeclaredConsumer,
        in oldTopic: TopicConfiguration,
        _ declared: DeclaredConsumer,
        in topic: TopicConfiguration,
        _ step: inout Plan.Step
    ) -> [UInt8] {
        let new = completed(declared, in: topic, replacing: current)
        let old = state.completed(current, in: oldTopic, replacing: current) ?? current
        var body = JSONObject()
        let changed = DeclaredConsumer.keys.filter { old.fields[$0] != new.fields[$0] }
        let configs = [old.config, new.config]
        for setting in ConsumerSetting.all {
            let texts = configs.map { setting.value(in: $0)?.yaml ?? setting.standard }
            guard ByteString(texts[0]) != ByteString(texts[1]) else { continue }
            let shown = texts.map { $0.isEmpty ? ConsumerSetting.removal : $0 }
            let shrinks = setting.shrinks(from: configs[0], to: configs[1])
            step.note(setting.name, shown[0], shown[1], shrinks: shrinks)
        }
        // An edit of one field of such a pair resets the other one.
        let pairs = [["ack_wait", "backoff"], ["filter_subject", "filter_subjects"]]
        for key in changed + pairs.filter({ $0.contains(where: changed.contains) }).joined() {
            body[key] = new.fields[key] ?? Array("null".utf8)
        }
        if changed.contains("metadata") {
            var metadata = new.fields["metadata"].flatMap(JSONObject.init) ?? JSONObject()
            for key in (old.fields["metadata"].flatMap(JSONObject.init) ?? JSONObject()).names
            where metadata[key] == nil {
                metadata[key] = Array("null".utf8)
            }
            body["metadata"] = metadata.bytes
        }
        return body.bytes
    }

    /// Returns a consumer with its defaults, even if it exceeds a limit, which the node reports.
    private func completed(
        _ declared: DeclaredConsumer,
        in topic: TopicConfiguration,
        replacing current: DeclaredConsumer
    ) -> DeclaredConsumer {
        if let whole = state.completed(declared, in: topic, replacing: current) { return whole }
        var unlimited = TopicConfiguration(topic.qualifiedName, replicas: Int(UInt8.max))
        unlimited.subjects = []
        // Only a queue can be its own dead-letter topic.
        unlimited.stream.queue = topic.stream.queue
        return AccountState(state.name, topics: []).completed(
            declared,
            in: unlimited,
            replacing: current
        ) ?? declared
    }
}
