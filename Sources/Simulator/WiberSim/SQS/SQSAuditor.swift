import WiberBase

/// The only client at the end of a run, which compares a queue with the model and empties it.
final class SQSAuditor {
    private let client: SQSClient
    private let queue: SQSQueueChecker
    /// The messages that the auditor has received with a lease that outlasts the run.
    private var held: [SQSClient.Receipt] = []

    init(_ queue: SQSQueueChecker, _ checker: SQSChecker, seed: UInt64) {
        self.queue = queue
        client = SQSClient(name: "audit-\(queue.name)", SQSUsers.app.signer, checker, seed: seed)
        client.losesResponses = false
    }

    /// Runs the checks, which need all earlier leases and short delays to be over.
    func run(_ world: World) {
        queue.checkStoredJobs(world)
        checkCounts(world)
        receive(world)
        checkCounts(world)
        if let last = held.popLast() {
            client.changeVisibility(of: [last], to: 0, in: queue, world)
            wait(world)
            checkCounts(world)
        }
        while world.checker.violation == nil, held.count < queue.counts(world).visible {
            let count = held.count
            receive(world)
            let text = "queue \(queue.name) returns only \(count) of \(queue.counts(world))"
            SQSCheck.sends.require(held.count > count, text, world)
        }
        while world.checker.violation == nil, !held.isEmpty {
            client.delete(held.suffix(10), from: queue, world)
            held = held.dropLast(10)
            wait(world)
        }
        checkCounts(world)
        queue.checkStoredJobs(world)
    }

    private func receive(_ world: World) {
        let poll = SQSClient.Poll(visibility: SentMessage.longDelay, wait: 2)
        client.receive(poll, from: queue, world) { [unowned self] in held += $0 }
        wait(world)
        let isOnce = Set(held.map(\.job.uuid)).count == held.count
        SQSCheck.responses.require(isOnce, "queue \(queue.name) returns a hidden message", world)
    }

    private func checkCounts(_ world: World) {
        var found: SQSQueueChecker.Counts?
        client.disconnect(world)
        client.count(queue, world) { found = $0 }
        wait(world)
        var expected = queue.counts(world)
        expected.visible -= held.count
        expected.hidden = held.count
        let text = "queue \(queue.name) has \(found.map { "\($0)" } ?? "none"), not \(expected)"
        SQSCheck.counts.require(found == expected, text, world)
        world.statistics.features.sqs.counts += 1
    }

    private func wait(_ world: World) {
        world.awaitNone(SQSCheck.liveness.rawValue) {
            client.isBusy ? "\(client.name) gets no response" : nil
        }
    }
}
