import WiberBase
import WiberConsumer

/// Makes the frozen topics of an account agree with each other, for one attempt
/// (docs/design/standby.md#reconciliation).
///
/// A standby's messages are newer than its positions, deletions and consumers. Each repair derives
/// the missing changes from those messages, and can be repeated after an interruption.
final class Reconciliation {
    private typealias Repair = (FrozenAccess, @escaping FrozenAccess.Completion) -> Void

    private let context: CopyContext
    private let local: LocalClient
    private let isPlanned: Bool
    private let didFail: (_ topic: ByteString, _ reason: String) -> Void

    private var topics: [ByteString: FrozenTopic] = [:]
    /// The topics whose positions are right.
    private var settled: [ByteString: FrozenTopic] = [:]
    /// The sequence up to which the mirrors of a topic have come, if that is beyond its end.
    private var mirroredEnds: [ByteString: Sequence] = [:]

    init(
        _ context: CopyContext,
        _ local: LocalClient,
        isPlanned: Bool,
        didFail: @escaping (_ topic: ByteString, _ reason: String) -> Void
    ) {
        self.context = context
        self.local = local
        self.isPlanned = isPlanned
        self.didFail = didFail
    }

    func add(_ topic: FrozenTopic) { topics[topic.name] = topic }

    /// Runs all repairs; the later ones may delete the messages that the earlier ones need.
    func perform(on steps: StepRunner, then next: @escaping () -> Void) {
        if Mutant.promotionSkipsRepairs.isOn { return next() }
        steps.perform(topics.values.sorted { $0.name < $1.name }.map(repairCopies)) { [self] in
            let ready = settled.values.sorted { $0.name < $1.name }
            steps.perform(ready.map(repairTail)) { [self] in
                steps.perform(repairDeadLetters(of: ready), then: next)
            }
        }
    }

    private func repairCopies(in topic: FrozenTopic) -> StepRunner.Step {
        step { [self] access, done in
            let positions = PositionRepair(topic, among: topics, keepsCreation: isPlanned, access)
            if let origin = positions.overtakenOrigin {
                mirroredEnds[origin] = max(topic.end, mirroredEnds[origin] ?? .zero)
            }
            let finish = { [self] in
                settled[topic.name] = topic
                done()
            }
            // A delay queue without its topic would otherwise keep its replaced messages for good.
            let isOrphan = topic.settings.delayTarget.map { topics[$0] == nil } ?? false
            let target = isOrphan ? nil : topic
            guard let queue = isOrphan ? topic : topics[DelayQueue.name(for: topic.name)],
                queue.settings.stream.isDelayQueue
            else {
                return positions.run(then: finish)
            }
            DelayRepair(queue, of: target, access).run { positions.run(then: finish) }
        }
    }

    private func repairTail(of topic: FrozenTopic) -> StepRunner.Step {
        let sequences =
            topic.sequences.lowerBound..<max(topic.end, mirroredEnds[topic.name] ?? .zero)
        return step { access, done in
            BatchRepair(topic: topic, access: access).run { end in
                RollupRepair(topic, access).run(before: end) {
                    access.resize(topic, to: sequences, then: done)
                }
            }
        }
    }

    private func repairDeadLetters(of origins: [FrozenTopic]) -> [StepRunner.Step] {
        var senders: [ByteString: [FrozenTopic]] = [:]
        // The leader of a job queue repairs it by itself.
        for origin in origins where !origin.settings.isJobQueue {
            for name in Set(origin.consumers.compactMap(\.definition.configuration.deadLetterTopic))
            {
                senders[name, default: []].append(origin)
            }
        }
        return senders.sorted { $0.key < $1.key }.compactMap { name, origins in
            guard let letters = settled[name], !letters.live.isEmpty else { return nil }
            return step { [isPlanned] access, done in
                DeadLetterRepair(letters, from: origins, areConsumersFinal: isPlanned, access).run(
                    then: done
                )
            }
        }
    }

    private func step(_ repair: @escaping Repair) -> StepRunner.Step {
        { [context, local, didFail] done in
            let access = FrozenAccess(context: context, local: local) { topic, failure in
                didFail(topic.name, failure.text)
                done()
            }
            repair(access, done)
        }
    }
}
