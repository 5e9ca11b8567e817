import WiberBase
import WiberConsumer

/// Checks work-queue and interest retention against a topic's committed log
/// (docs/design/consumers.md#removal-by-consumers).
struct RemovalChecker {
    /// The topic that can have a retention policy.
    static let topic = "keys"
    private static let check = "removal by consumers"

    let policy: TopicConfiguration.RetentionPolicy
    let messages: MessageLedger
    let state: ConsumerState
    /// All durable consumers that clients have ever asked for.
    let plans: [PlannedConsumer]
    /// The durable consumers in the log, by name.
    let planned: [String: LoggedConsumer]

    private var consumers: [LoggedConsumer] { plans.compactMap { planned[$0.name] } }

    /// Checks the last entry's removals for which no limit or request accounts.
    func checkRemovals(_ world: World) {
        for sequence in world.history.topics[Self.topic]?.released ?? [] {
            var problem: String?
            if policy == .workQueue {
                let isAcknowledged = plans.contains { $0.mayBeDone(sequence) }
                problem = isAcknowledged ? nil : "no client has acknowledged it"
            } else if let consumer = consumers.first(where: { mustKeep(sequence, for: $0) }) {
                problem = "\(consumer.plan.name) needs it"
            }
            world.checker.require(
                problem == nil,
                Self.check,
                "entry \(messages.lastEntry) removes message \(sequence), but \(problem ?? "")"
            )
        }
    }

    /// Checks that a work queue has no acknowledged message, and no overlapping consumers.
    ///
    /// A crash may end the log after any entry, so this holds after each state entry.
    func checkState(_ world: World) {
        guard policy == .workQueue else { return }
        var taken = SubjectSet()
        for consumer in consumers {
            let (definition, progress) = (consumer.stored.definition, consumer.stored.progress)
            let subjects = SubjectSet(filters: definition.configuration.filters)
            world.checker.require(
                taken.isDisjoint(with: subjects),
                Self.check,
                "\(consumer.plan.name) overlaps another consumer at entry \(messages.lastEntry)"
            )
            taken.formUnion(subjects)
            let passed = definition.start.rawValue..<max(definition.start, progress.cursor).rawValue
            let kept = messages.live(in: passed, of: consumer.plan.subjects.certain)
                .filter { progress.isDone($0) }
            world.checker.require(
                kept.isEmpty,
                Self.check,
                "entry \(messages.lastEntry) has the acks of \(consumer.plan.name) for \(kept),"
                    + " which are not removed"
            )
        }
    }

    /// Waits until an interest topic in a healthy cluster has only messages that are needed.
    static func checkSweeps(_ world: World) {
        guard world.settings.keysPolicy == .interest else { return }
        var unneeded: [UInt64] = []
        _ = world.run(within: Simulation.recoveryTimeout) {
            unneeded = world.checker.consumers.removalChecker(world).unneeded
            return unneeded.isEmpty
        }
        world.checker.require(unneeded.isEmpty, check, "no consumer needs the messages \(unneeded)")
    }

    /// The messages that exist, although every consumer is done with them or ignores them.
    private var unneeded: [UInt64] {
        let all = state.all.map {
            ($0.progress, SubjectSet(filters: $0.definition.configuration.filters))
        }
        return messages.live(in: 0..<UInt64.max, of: SubjectSet(filters: [])).filter { sequence in
            all.allSatisfy { progress, subjects in
                sequence < progress.cursor.rawValue
                    ? progress.isDone(sequence) : !subjects.contains(messages[sequence].subject)
            }
        }
    }

    /// Whether a consumer needs a message, even after any acknowledgement that is not logged yet.
    private func mustKeep(_ sequence: UInt64, for consumer: LoggedConsumer) -> Bool {
        consumer.mustDeliver(sequence, messages) && !consumer.stored.progress.isDone(sequence)
            && !consumer.plan.mayBeDone(sequence)
    }
}

extension ConsumerProgress {
    fileprivate func isDone(_ sequence: UInt64) -> Bool {
        isFinished(Sequence(sequence)) && !isExhausted(Sequence(sequence))
    }
}
