import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberConsumer
import WiberJetStream
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberSubject

/// Copies the dead messages of one consumer to its dead-letter topic
/// (docs/design/consumers.md#copying-dead-messages).
///
/// Each message gets one attempt as soon as its death is committed. Messages whose attempt failed
/// take turns, one per pause, so that a full topic gets little load and a message that is too large
/// holds up no other.
///
/// A job queue is its own dead-letter topic, so its dead jobs move instead
/// (docs/design/jobs.md#one-log).
final class DeadLetterCourier: Job {
    private let context: DeliveryContext
    private let groups: GroupTable
    private unowned let topic: TopicConsumers
    private unowned let consumer: ConsumerRunner

    private static let inFlightMax = (count: 256, bytes: 1 << 20)
    private static let pause = Instant.Span.milliseconds(500)
    private static let movePause = Instant.Span.milliseconds(10)

    /// The messages whose death may not be committed.
    private var uncommitted: [Sequence] = []
    private var isAwaitingCommit = false
    /// The messages to copy at once.
    ///
    /// Like the other lists, it may contain some that are gone.
    private var ready = RingBuffer<Sequence>()
    /// The messages whose last attempt failed, and the error of the last such attempt.
    private var failed = RingBuffer<Sequence>()
    private var failure = ""
    /// The message from ``failed`` that is being tried again.
    private var retried: Sequence?
    private var retryAt = Instant.zero
    private var inFlight = (count: 0, bytes: 0)
    /// The number of lost messages that the node's metric includes.
    private var lostCount: UInt64
    /// Whether the dead-letter topic's settings are being changed, and why that last failed.
    private var declaration: (isRunning: Bool, problem: String?) = (false, nil)

    init(_ consumer: ConsumerRunner, in topic: TopicConsumers, lostCount: UInt64) {
        context = topic.context
        groups = context.lower.replicas.groups
        self.topic = topic
        self.consumer = consumer
        self.lostCount = lostCount
        super.init()
        owner = topic.account
    }

    /// Adds the reason why dead messages are waiting, if one is known.
    func explain(_ info: inout ConsumerInfo) {
        if let problem { info.setDeadLetterProblem(problem) }
        // A new leader cannot tell a job that has just moved from one that was deleted.
        if isOfQueue { info.deadLetters.counts.lost = 0 }
    }

    private var isOfQueue: Bool { groups[topic.slot].configuration.isJobQueue }

    private var problem: String? {
        if isOfQueue {
            guard consumer.progress.deadCount > 0 else { return nil }
            return context.lower.broker.jobs.mover.obstacle(isDeath: true, topic.slot)
        }
        if case .failure(let obstacle) = target { return obstacle.text }
        if let problem = declaration.problem, consumer.progress.deadCount > 0 { return problem }
        let hasFailed = retried != nil || (0..<failed.count).contains { isDead(failed[$0]) }
        return hasFailed ? failure : nil
    }

    /// Takes over new dead messages, after a run of the consumer.
    func add(_ deaths: [Sequence]) {
        let lost = consumer.progress.deadLetterCounts.lost
        if lost != lostCount, !isOfQueue { context.counters.deadLettersLost &+= lost &- lostCount }
        lostCount = lost
        guard !deaths.isEmpty else { return }
        uncommitted += deaths
        context.scheduler.wake(self)
    }

    override func run() {
        guard consumer.progress.deadCount > 0 else {
            (uncommitted, ready, failed) = ([], RingBuffer(), RingBuffer())
            return
        }
        dropDeleted()
        guard topic.mayDeliver else { return runLater() }
        awaitCommit()
        guard !isOfQueue else { return moveReady() }
        guard case .success(let slot) = target, declareSubjects(in: slot) else { return runLater() }
        if retried == nil, retryAt <= context.shard.now {
            while retried == nil, let next = failed.popFirst() {
                if isDead(next) { retried = next }
            }
            if let retried { ready.append(retried) }
        }
        if retried == nil, !failed.isEmpty { context.scheduler.wake(self, by: retryAt) }
        sendReady(to: slot)
    }

    // MARK: Waiting

    private func awaitCommit() {
        guard !isAwaitingCommit, !uncommitted.isEmpty else { return }
        let deaths = uncommitted
        uncommitted = []
        if Mutant.deadCopiedBeforeCommit.isOn {
            for sequence in deaths { ready.append(sequence) }
            return
        }
        isAwaitingCommit = true
        topic.whenCommitted([consumer]) { [self] isCommitted in
            guard !isCancelled else { return }
            isAwaitingCommit = false
            guard isCommitted else {
                uncommitted = deaths + uncommitted
                return runLater()
            }
            for sequence in deaths { ready.append(sequence) }
            context.scheduler.wake(self)
        }
    }

    private func runLater() { context.scheduler.wake(self, by: context.shard.now + Self.pause) }

    private func isDead(_ sequence: Sequence) -> Bool {
        consumer.progress.deadLetter(sequence) != nil
    }

    /// Keeps the lists short while the topic deletes dead messages that cannot be copied.
    private func dropDeleted() {
        guard uncommitted.count + ready.count + failed.count > 2 * consumer.progress.deadCount + 64
        else { return }
        func drop(from list: inout RingBuffer<Sequence>) {
            for _ in 0..<list.count {
                if let next = list.popFirst(), next == retried || isDead(next) { list.append(next) }
            }
        }
        uncommitted = uncommitted.filter(isDead)
        drop(from: &ready)
        drop(from: &failed)
    }

    // MARK: Moving jobs

    private func moveReady() {
        let broker = context.lower.broker
        // The moves must be in the log before the state entry that finishes their jobs.
        defer { broker.commits.finishChunk(topic.slot) }
        while let sequence = ready.first {
            guard context.scheduler.hasBudget else { return context.scheduler.yield(self) }
            context.scheduler.charge(steps: 64)
            if let letter = consumer.progress.deadLetter(sequence) {
                guard problem == nil else { return runLater() }
                let outcome = broker.jobs.mover.move(sequence, to: .dead(letter), topic.slot)
                guard outcome != .later else {
                    let next = (0..<min(ready.count, Self.inFlightMax.count)).map { ready[$0] }
                    broker.jobs.mover.prefetch(next, topic.slot)
                    return context.scheduler.wake(self, by: context.shard.now + Self.movePause)
                }
                if outcome == .moved {
                    context.counters.deadLetters += 1
                    consumer.didCopyDeadLetter(sequence)
                }
            }
            ready.popFirst()
        }
    }

    // MARK: Copying

    /// Returns whether the dead-letter topic lists this topic's subjects, and otherwise adds them.
    ///
    /// The list keeps denied users from reading the letters (docs/design/security.md#permissions).
    private func declareSubjects(in slot: GroupSlot) -> Bool {
        guard !declaration.isRunning else { return false }
        let old = groups[slot].configuration
        var new = old
        new.inheritSubjects(of: groups[topic.slot].configuration)
        guard new != old else {
            declaration.problem = nil
            return true
        }
        declaration.isRunning = true
        let token = context.shard.commandToken { [self] outcome in
            declaration = (false, nil)
            guard !isCancelled else { return }
            guard outcome != .done else { return context.scheduler.wake(self) }
            let reason = outcome.refusal ?? "Check `wiber cluster status`."
            declaration.problem = "Topic \(old.name) is not ready for dead letters. \(reason)"
        }
        context.lower.cluster.commands.begin(
            token,
            .updateTopic(groups[slot].id, from: old, to: new)
        )
        return false
    }

    private struct Obstacle: Error { let text: String }

    /// The slot of the dead-letter topic, or the reason why no copy may be sent.
    private var target: Result<GroupSlot, Obstacle> {
        let name = consumer.definition.configuration.deadLetterTopic ?? ""
        let text: String
        if let slot = groups.slot(named: name.utf8, in: topic.account) {
            if slot == topic.slot {
                // A restore under another name can cause this.
                text = "Topic \(name) cannot be its own dead-letter topic. Choose another one."
            } else if groups[slot].configuration.isJobQueue {
                text = "Topic \(name) is a job queue. Choose another one."
            } else if groups[slot].configuration.isInert {
                text = groups[slot].configuration.inertText
            } else if groups[slot].configuration.stream.retentionPolicy == .interest {
                text =
                    "Topic \(name) has interest retention, which would discard dead letters."
                    + " Choose a topic with limits or work-queue retention."
            } else {
                return .success(slot)
            }
        } else {
            text = "Topic '\(name)' does not exist. Create it with `wiber topic add \(name)`."
        }
        return .failure(Obstacle(text: text))
    }

    private func sendReady(to target: GroupSlot) {
        var cursor: MessageCursor?
        while let sequence = ready.first, inFlight.count < Self.inFlightMax.count,
            inFlight.bytes < Self.inFlightMax.bytes
        {
            guard context.scheduler.hasBudget else { return context.scheduler.yield(self) }
            guard let letter = consumer.progress.deadLetter(sequence) else {
                ready.popFirst()
                if sequence == retried { retried = nil }
                context.scheduler.wake(self)
                continue
            }
            if cursor?.contains(sequence) != true {
                guard
                    let chunk = context.cache.chunk(
                        containing: sequence,
                        topic.slot,
                        readsAhead: ready.count > 8,
                        for: self
                    )
                else { return }
                cursor = MessageCursor(chunk)
            }
            cursor?.move(to: sequence)
            guard
                cursor?.withMessage(of: topic.slot, in: groups, { send(letter, $0, to: target) })
                    == true
            else {
                return runLater()
            }
            ready.popFirst()
        }
    }

    private func send(_ letter: DeadLetter, _ message: Message, to target: GroupSlot) {
        let origin = groups[topic.slot]
        let name = origin.configuration.name
        let subject = message.body.subject.map { Array($0) } ?? origin.ownSubject
        let headers = subject.withUnsafeBytes { subject in
            DeadLetterHeaders.letter(
                letter,
                of: message,
                subject: subject,
                topic: name,
                consumer: consumer.definition.configuration.name
            )
        }
        let (sequence, size) = (message.sequence, message.length + headers.count)
        inFlight = (inFlight.count + 1, inFlight.bytes + size)
        context.scheduler.charge(bytes: size)
        context.lower.broker.internalPublisher.publish(
            copyOf: message.body,
            subject: subject,
            headers: headers,
            id: DeadLetterID.letter(
                of: message,
                in: scope(of: message),
                named: name,
                consumer.definition
            ),
            target
        ) { [self] outcome in
            inFlight = (inFlight.count - 1, inFlight.bytes - size)
            if !isCancelled { finish(sequence, outcome) }
        }
    }

    /// Returns the number that stands for the topic in the ID of a message's letter.
    ///
    /// A promoted topic uses sequences again, and its origin may have had the same group. The letter
    /// of a lost message would then make that of a new one look like a duplicate.
    private func scope(of message: Message) -> GroupID {
        let origin = groups[topic.slot]
        let isPromoted =
            origin.configuration.restoredFrom != nil
            && context.lower.cluster.meta.state.roles[topic.account] != nil
        return isPromoted ? GroupID(origin.id.rawValue &+ message.time.rawValue) : origin.id
    }

    private func finish(_ sequence: Sequence, _ outcome: InternalPublisher.Outcome) {
        let wasRetried = sequence == retried
        if wasRetried { retried = nil }
        context.scheduler.wake(self)
        if case .failed(let code, let text) = outcome {
            if Mutant.deadDoneWithoutCopy.isOn { return consumer.didCopyDeadLetter(sequence) }
            context.counters.deadLetterFailures += 1
            let detail = code == .unknown ? "The leader changed. No action is needed." : text
            failure = "The copy of message \(sequence) failed, and will be retried: \(detail)"
            if wasRetried || failed.isEmpty { retryAt = context.shard.now + Self.pause }
            return failed.append(sequence)
        }
        context.counters.deadLetters += 1
        consumer.didCopyDeadLetter(sequence)
        guard wasRetried else { return }
        while let next = failed.popFirst() { ready.append(next) }
    }
}
