import WiberBase
import WiberConfig
import WiberConsumer
import WiberJetStream
import WiberSettings

/// The part of a ``Plan`` for the consumers of one topic.
struct ConsumerPlan {
    /// A step for each consumer, which has no details if the consumer already matches.
    private(set) var steps: [Plan.Step] = []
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
        let (path, isQueue) = (
            Plan.path(topic.name) + "/consumers", topic.stream.retentionPolicy == .workQueue
        )
        var unlisted = Dictionary(existing.map { (ByteString($0.name), $0) }) { $1 }
        for new in entry.consumers {
            let old = unlisted.removeValue(forKey: ByteString(new.name))
            var step = Plan.Step(
                action: old == nil ? .create : .update,
                target: "consumer \(topic.name)/\(new.name)"
            )
            if let old {
                let body = compare(old, in: current?.settings ?? topic, new, in: topic, &step)
                let (phase, own) = (
                    isQueue ? Plan.Phase.releaseFilters : .changeConsumers,
                    "\(path)/\(new.name.inURL)"
                )
                step.requests = [.init(phase: phase, method: "PATCH", path: own, body: body)]
            } else {
                step.details = DeclaredConsumer.keys.compactMap { key in
                    new.fields[key].map { "\(key): \(DeclaredConsumer.text(of: key, $0))" }
                }
                step.requests = [
                    .init(phase: .addConsumers, method: "POST", path: path, body: new.json)
                ]
            }
            if old == nil || !step.details.isEmpty,
                let target = (try? new.resolved(in: topic, ackPendingMax: nil))?.deadLetterTopic,
                !topics.contains(target)
            {
                step.details.append(
                    "Warning: the topic \(target) does not exist. Dead letters wait until it does."
                )
            }
            steps.append(step)
        }
        // In a work queue, a deletion may free the subject for which an update is waiting.
        let deletions = existing.filter { unlisted[ByteString($0.name)] != nil }.map { old in
            var step = Plan.Step(action: .delete, target: "consumer \(topic.name)/\(old.name)")
            if topic.stream.retentionPolicy == .interest {
                step.details = ["The messages that only this consumer needs are deleted with it."]
            }
            let own = "\(path)/\(old.name.inURL)"
            step.requests = [
                .init(phase: isQueue ? .releaseFilters : .delete, method: "DELETE", path: own)
            ]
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
        guard let new = state.completed(declared, in: topic) else {
            step.refusal = "Its `max_ack_pending` exceeds the limit of the account. Lower it."
            return []
        }
        let old = state.completed(current, in: oldTopic) ?? current
        var body = JSONFields()
        let changed = DeclaredConsumer.keys.filter { old.fields[$0] != new.fields[$0] }
        for key in changed {
            let texts = [old, new].map { $0.fields[key].map { DeclaredConsumer.text(of: key, $0) } }
            let shrinks = Self.shrinks(key, old, new, in: topic)
            step.note(key, texts[0] ?? "none", texts[1] ?? "none", shrinks: shrinks)
        }
        // An edit of one field of such a pair resets the other one.
        let pairs = [["ack_wait", "backoff"], ["filter_subject", "filter_subjects"]]
        for key in changed + pairs.filter({ $0.contains(where: changed.contains) }).joined() {
            body[key] = new.fields[key] ?? Array("null".utf8)
        }
        if changed.contains("metadata") {
            var metadata = JSONFields(new.fields["metadata"].flatMap(EncodedObject.init))
            for key in JSONFields(old.fields["metadata"].flatMap(EncodedObject.init)).names
            where metadata[key] == nil {
                metadata[key] = Array("null".utf8)
            }
            body["metadata"] = metadata.bytes
        }
        if let before = try? old.resolved(in: oldTopic, ackPendingMax: nil),
            let after = try? new.resolved(in: topic, ackPendingMax: nil),
            let error = before.refusal(ofUpdateTo: after)
        {
            step.refusal =
                "The change is impossible: \(error.text). Give the consumer another name, or delete"
                + " it first with `wiber consumer rm`."
        }
        return body.bytes
    }

    /// Whether a change can make a consumer miss messages, give them up sooner, or disappear.
    private static func shrinks(
        _ key: String,
        _ old: DeclaredConsumer,
        _ new: DeclaredConsumer,
        in topic: TopicConfiguration
    ) -> Bool {
        func limit(_ consumer: DeclaredConsumer) -> UInt64 {
            consumer.fields[key].flatMap { UInt64(String(decoding: $0, as: UTF8.self)) } ?? .max
        }
        if key == "max_deliver" || key == "inactive_threshold" { return limit(new) < limit(old) }
        let both = [old, new].compactMap { try? $0.resolved(in: topic, ackPendingMax: nil) }
        guard both.count == 2 else { return true }
        if key == "metadata", let target = both[0].deadLetterTopic {
            // The letters that wait for space in their topic would be dropped.
            return both[1].deadLetterTopic != target
        }
        let filters = both.map { $0.filters.isEmpty ? [">"] : $0.filters }
        return key.hasPrefix("filter_subject") && !TopicSetting.covers(filters[1], filters[0])
    }
}
