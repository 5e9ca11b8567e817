import WiberBase

/// A program that creates its queues through SQS, and then sends and processes messages.
final class SQSApplication {
    let client: SQSClient
    private let checker: SQSChecker
    private var random: RandomSource
    /// The queues for which this program's own `CreateQueue` has not succeeded yet.
    private var missing: [SQSQueueChecker]
    /// The messages that the program has received and not deleted, by the name of their queue.
    private var held: [String: [SQSClient.Receipt]] = [:]

    init(name: String, _ checker: SQSChecker, seed: UInt64) {
        self.checker = checker
        random = RandomSource(seed: seed)
        client = SQSClient(name: name, SQSUsers.app.signer, checker, seed: random.next())
        missing = checker.queues
    }

    var hasQueues: Bool { missing.isEmpty }

    /// Sends a random request, unless one is in progress.
    func act(_ world: World) {
        guard !client.isBusy, let queue = missing.first ?? random.pick(checker.queues) else {
            return
        }
        guard hasQueues else {
            return client.create(queue, world) { [unowned self] in missing.removeFirst() }
        }
        let holdsAny = held[queue.name]?.isEmpty == false
        switch random.draw(0...99) {
        case 0..<30 where holdsAny: client.delete(takeReceipts(of: queue), from: queue, world)
        case 30..<42 where holdsAny:
            let receipts = takeReceipts(of: queue)
            client.changeVisibility(of: receipts, to: random.draw(0...3), in: queue, world)
            held[queue.name, default: []] += receipts
        case 42..<72: send(to: queue, world)
        case 72..<76: client.count(queue, world) { _ in }
        case 76..<78: client.create(queue, world) {}
        case 78..<81 where queue.plan.isPurged: client.purge(queue, world)
        case 81..<86: client.disconnect(world)
        default: receive(from: queue, world)
        }
    }

    private func send(to queue: SQSQueueChecker, _ world: World) {
        let count = random.pick([1, 1, 1, 1, 2, 2, 3, 10]) ?? 1
        let messages = (0..<count).map { _ in queue.newMessage(from: SQSUsers.app.rawValue) }
        for message in messages { message.vary(&random) }
        if count > 1, random.chance(perMille: 200) {
            messages[random.index(below: count)].invalidate()
        }
        client.send(messages, to: queue, world)
    }

    private func receive(from queue: SQSQueueChecker, _ world: World) {
        var poll = SQSClient.Poll()
        poll.count = random.pick([1, 1, 3, 10]) ?? 1
        poll.visibility = random.chance(perMille: 500) ? random.draw(0...3) : nil
        poll.wait = random.chance(perMille: 600) ? random.draw(0...2) : nil
        poll.selector = random.pick(["All", "All", ".*", "trace.*", "Z", nil]) ?? nil
        client.receive(poll, from: queue, world) { [unowned self] receipts in
            held[queue.name] = ((held[queue.name] ?? []) + receipts).suffix(20)
        }
    }

    /// Removes up to ten receipts, which may have expired long ago.
    private func takeReceipts(of queue: SQSQueueChecker) -> [SQSClient.Receipt] {
        let all = held[queue.name] ?? []
        let count = random.pick([1, 1, 3, 10]) ?? 1
        held[queue.name] = all.dropLast(count)
        return all.suffix(count)
    }
}
