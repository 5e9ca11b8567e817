import WiberBase

/// A program that sends the messages of its own groups to a FIFO queue, and processes any.
///
/// It repeats each message until that is confirmed, and handles its receipts in any order.
final class FIFOApplication {
    private typealias Receipt = FIFOQueueChecker.Receipt

    /// The code for a handle whose lease has ended.
    private static let expired = "InvalidParameterValue"

    let client: SQSClient
    private let queue: FIFOQueueChecker
    private var random: RandomSource
    private(set) var hasQueue = false
    /// The messages without a confirmation, in order, and the last one that has one.
    private var unconfirmed: [FIFOQueueChecker.Item] = []
    private var confirmed: FIFOQueueChecker.Item?
    private var held: [Receipt] = []
    private var receiveCount = 0

    init(name: String, _ queue: FIFOQueueChecker, _ checker: SQSChecker, seed: UInt64) {
        self.queue = queue
        random = RandomSource(seed: seed)
        client = SQSClient(name: name, SQSUsers.app.signer, checker, seed: random.next())
    }

    /// Sends a random request, unless one is in progress.
    func act(_ world: World) {
        guard !client.isBusy else { return }
        guard hasQueue else { return create(world) }
        switch random.draw(0...99) {
        case 0..<45 where !held.isEmpty: delete(takeReceipts(), world)
        case 45..<55 where !held.isEmpty: changeVisibility(world)
        case 55..<72: send(world)
        case 72..<76: client.disconnect(world)
        default:
            // The client sometimes repeats a receive whose messages it has already touched.
            if random.chance(perMille: 850) { receiveCount += 1 }
            receive(count: random.pick([1, 3, 10]) ?? 1, visibility: random.draw(0...3), world)
        }
    }

    /// Takes the next step toward an empty queue, with leases that outlast the run.
    func drain(_ world: World) {
        guard hasQueue else { return create(world) }
        guard held.isEmpty else { return delete(exchange(&held, with: []), world) }
        receiveCount += 1
        receive(count: 10, visibility: SentMessage.longDelay, world)
    }

    private func create(_ world: World) {
        let attributes = queue.plan.attributes.map { ($0.name, SQSValue.text($0.text)) }
        var request = SQSRequest(operation: "CreateQueue")
        request.members = [
            ("QueueName", .text(queue.plan.name)), ("Attributes", .map("Attribute", attributes)),
        ]
        client.perform(request, world) { [unowned self] _, _ in hasQueue = true }
    }

    private func send(_ world: World) {
        for _ in 0..<min(random.pick([1, 1, 2, 4, 9]) ?? 1, 9 - unconfirmed.count) {
            unconfirmed.append(queue.newItem(in: "\(client.name).\(random.draw(1...2))"))
        }
        var items = unconfirmed
        if let confirmed, random.chance(perMille: 300) { items.insert(confirmed, at: 0) }
        let entries: [[SQSValue.Member]] = items.map { item in
            let id = ("MessageDeduplicationId", SQSValue.text(item.name))
            return [("MessageBody", .text(item.body)), ("MessageGroupId", .text(item.group))]
                + (queue.plan.deduplicatesContent ? [] : [id])
        }
        let request = SQSRequest("SendMessage", queue.plan.name, entries: entries)
        client.perform(request, world) { [unowned self, items] response, world in
            for (index, item) in items.enumerated() {
                guard let result = response.result(at: index, allowing: nil, world) else {
                    queue.noteFailure(response.outcome(at: index), world)
                    continue
                }
                queue.acknowledged(item, with: result, world)
                unconfirmed.removeAll { $0 === item }
                confirmed = item
            }
        }
    }

    private func receive(count: UInt64, visibility: UInt64, _ world: World) {
        var request = SQSRequest(operation: "ReceiveMessage", queue: queue.plan.name)
        request.members = [
            ("MaxNumberOfMessages", .number(count)), ("VisibilityTimeout", .number(visibility)),
            ("WaitTimeSeconds", .number(random.draw(0...1))),
            ("ReceiveRequestAttemptId", .text("\(client.name)-\(receiveCount)")),
            ("AttributeNames", .list("AttributeName", [.text("All")])),
        ]
        client.perform(request, world) { [unowned self] response, world in
            let messages = response.content.list("Messages", xml: "Message")
            held = (held + queue.received(messages, since: response.start, world)).suffix(20)
        }
    }

    private func delete(_ receipts: [Receipt], _ world: World) {
        for receipt in receipts { queue.willDelete(receipt) }
        let entries = receipts.map { [("ReceiptHandle", SQSValue.text($0.handle))] }
        let request = SQSRequest("DeleteMessage", queue.plan.name, entries: entries)
        client.send(request, world) { [unowned self] response, world in
            guard let response else { return }
            response.requireSuccess(allowing: Self.expired, world)
            for (index, receipt) in receipts.enumerated() {
                let isRefused = response.outcome(at: index)?.code == Self.expired
                guard response.result(at: index, allowing: Self.expired, world) != nil || isRefused
                else { continue }
                queue.didDelete(receipt, isRefused: isRefused, since: response.start, world)
            }
        }
    }

    private func changeVisibility(_ world: World) {
        guard let receipt = random.pick(Array(held.suffix(5))) else { return }
        let entry: [SQSValue.Member] = [
            ("ReceiptHandle", .text(receipt.handle)),
            ("VisibilityTimeout", .number(random.draw(0...3))),
        ]
        let request = SQSRequest("ChangeMessageVisibility", queue.plan.name, entries: [entry])
        client.perform(request, allowing: Self.expired, world) { _, _ in }
    }

    /// Returns the newest receipts, or any one, which the program may then use again.
    private func takeReceipts() -> [Receipt] {
        if random.chance(perMille: 300), let receipt = random.pick(held) { return [receipt] }
        let taken = Array(held.suffix(random.pick([1, 3, 10, 10]) ?? 1))
        held.removeLast(taken.count)
        return taken
    }
}
