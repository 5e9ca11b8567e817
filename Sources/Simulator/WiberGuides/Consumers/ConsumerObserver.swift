import WiberBase
import WiberConsumer
import WiberNode
import WiberSim

/// Reads the consumer and its topics from their leaders, and adds the changes to the timeline.
final class ConsumerObserver {
    private typealias Message = ConsumerPicture.Message

    private static let delayQueue = DelayQueue.namePrefix + Guide.topicName

    private let world: World
    private let timeline: GuideTimeline
    private var published = Tail(topic: Guide.topicName)
    private var waiting = Tail(topic: ConsumerObserver.delayQueue)
    private var letters = Tail(topic: ConsumerPicture.deadLetterTopic)

    /// The messages that a topic has committed so far.
    private struct Tail {
        let topic: String
        var next: UInt64 = 1
        var messages: [Message] = []
    }

    init(world: World, timeline: GuideTimeline) {
        self.world = world
        self.timeline = timeline
    }

    func record() {
        timeline.add(to: .consumer, at: world.now, timeline.picture.consumer.write)
    }

    /// Records what a node has changed in its last turn, or by stopping.
    func inspect(at nodeIndex: Int) {
        let old = timeline.picture.consumer
        var new = old
        if old.host == nodeIndex { new.host = nil }
        if let inspector = world.machines[nodeIndex].core?.inspector {
            read(&waiting, inspector)
            read(&letters, inspector)
            if world.leader(of: Guide.topicName) == nodeIndex,
                let group = inspector.view(of: Guide.topicName)?.id,
                let running = inspector.runningConsumer(ByteString(ConsumerPicture.name), of: group)
            {
                read(&published, inspector)
                update(
                    from: running.progress,
                    now: inspector.clocks.now,
                    time: inspector.clocks.time
                )
                (new.host, new.messages) = (nodeIndex, published.messages)
            }
        }
        new.delayed = waiting.messages.filter { new[$0.label] == nil }
        new.deadLetters = letters.messages
        guard new != old else { return }
        timeline.picture.consumer = new
        record()
        for event in new.events(since: old) { timeline.add(event, at: world.now) }
    }

    /// Adds the messages that a replica has applied since the last call.
    private func read(_ tail: inout Tail, _ inspector: ShardInspector) {
        guard let end = inspector.view(of: tail.topic)?.nextSequence.rawValue else { return }
        while tail.next < end {
            let sequence = tail.next
            tail.next += 1
            // A message that has left the delay queue already has no body.
            let bytes = try? inspector.body(tail.topic, Sequence(sequence)) { _ in [] }
            let message = bytes?.withUnsafeBytes { bytes in
                (try? MessageBody.decode(bytes)).flatMap { describe($0, sequence) }
            }
            if let message { tail.messages.append(message) }
        }
    }

    private func describe(_ body: MessageBody, _ sequence: UInt64) -> Message? {
        guard let subject = body.subject, !subject.starts(with: DelayQueue.duePrefix.utf8),
            let key = subject.split(separator: UInt8(ascii: ".")).last
        else { return nil }
        var message = Message(
            sequence: sequence,
            label: String(decoding: body.payload, as: UTF8.self),
            key: String(decoding: key, as: UTF8.self)
        )
        message.deadline = body.timer.map(timeline.time(of:))
        let name = "Wiber-Dead-Reason: ".utf8
        let lines = body.headers?.split { $0 == 10 || $0 == 13 }
        message.reason = lines?.first { $0.starts(with: name) }
            .map { String(decoding: $0.dropFirst(name.count), as: UTF8.self) }
        return message
    }

    /// Gives each message the state that the leader has for it, whose monotonic clock shows `now`.
    private func update(from progress: ConsumerProgress, now: Instant, time: Timestamp) {
        var busyKeys: [String] = []
        for index in published.messages.indices {
            var message = published.messages[index]
            let sequence = Sequence(message.sequence)
            message.deadline = nil
            if progress.isFinished(sequence) {
                let isDead = letters.messages.contains { $0.label == message.label }
                message.state = isDead ? .dead : .done
            } else if let letter = progress.deadLetter(sequence) {
                (message.state, message.deliveries) = (.failed, letter.deliveries)
            } else if let timer = progress.timer(of: sequence) {
                let isRunning = timer.deadline != nil
                message.state = timer.wait == .delay ? .returned : isRunning ? .inFlight : .overdue
                message.deliveries = timer.deliveries
                message.deadline = timer.deadline.map {
                    timeline.time(world.now) + Int64(bitPattern: $0.nanoseconds &- now.nanoseconds)
                }
                if let due = progress.retry(of: sequence)?.dueAt, due > time {
                    message.deadline =
                        timeline.time(world.now) + Int64(clamping: due.rawValue - time.rawValue)
                }
            } else {
                message.state = busyKeys.contains(message.key) ? .blocked : .ready
            }
            if !message.state.isFinished { busyKeys.append(message.key) }
            published.messages[index] = message
        }
    }
}
