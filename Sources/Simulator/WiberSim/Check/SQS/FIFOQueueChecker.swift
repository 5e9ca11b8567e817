import WiberBase

/// Checks that each group of a FIFO queue is stored once, in order, and is worked on in order.
final class FIFOQueueChecker {
    /// A message, whose sender sends it only with or after the earlier ones of its group.
    final class Item {
        let group: String
        /// The position in the group, from 0.
        let number: Int
        private let padding: String
        fileprivate var uuid: String?
        fileprivate var created = Timestamp.zero
        /// The sequence of the job's newest form.
        fileprivate var sequence = Sequence.zero
        /// The highest `ApproximateReceiveCount` that a client has seen.
        fileprivate var receiveCount = 0
        /// Whether a client has sent a delete with a handle that may be current.
        fileprivate var mayBeDeleted = false
        /// The true time at which a client first learned that a delete has removed it.
        fileprivate var goneAt = UInt64.max

        fileprivate init(group: String, number: Int, padding: String) {
            self.group = group
            self.number = number
            self.padding = padding
        }

        /// The name, which is also the `MessageDeduplicationId` if the message has one.
        var name: String { "\(group)-\(number)" }
        var body: String { name + padding }
    }

    /// A delivery that a client has received.
    struct Receipt {
        let item: Item
        let handle: String
        let count: Int
    }

    let plan: PlannedFIFOQueue
    private var groups: [String: [Item]] = [:]
    private var items: [Item] = []
    private var itemsByBody: [String: Item] = [:]
    private var itemsByUUID: [String: Item] = [:]

    init(_ plan: PlannedFIFOQueue) { self.plan = plan }

    func newItem(in group: String) -> Item {
        let number: Int = groups[group]?.count ?? 0
        let item = Item(group: group, number: number, padding: plan.padding(ofMessage: number))
        groups[group, default: []].append(item)
        items.append(item)
        itemsByBody[item.body] = item
        return item
    }

    /// Returns the number of messages that the committed log has.
    func storedCount(_ world: World) -> Int { items.count { isStored($0, world) } }

    private func isStored(_ item: Item, _ world: World) -> Bool {
        world.history.topic(plan.topic).live[item.sequence.rawValue] != nil
    }

    private func earlier(than item: Item) -> ArraySlice<Item> {
        (groups[item.group] ?? []).prefix(item.number)
    }

    private func require(_ condition: Bool, _ text: @autoclosure () -> String, _ world: World) {
        SQSCheck.groups.require(condition, "queue \(plan.name): \(text())", world)
    }

    // MARK: The log

    /// Checks an entry of the queue, when the first node applies it.
    func committed(_ chunk: Chunk, _ world: World) {
        let record = world.history.topic(plan.topic)
        record.released = []
        record.rolledUpAll = .max
        let problem = world.history.counted(plan.topic, chunk, limit: nil)
        world.checker.require(problem == nil, "statistics", problem ?? "")
        chunk.forEachMessage { form in
            record.texts[form.sequence.rawValue] = Array(form.body.payload)
            if !form.body.isRemnant { add(form, world) }
            return true
        }
    }

    private func add(_ form: Message, _ world: World) {
        let body = String(decoding: form.body.payload, as: UTF8.self)
        guard let item = itemsByBody[body] else {
            return require(false, "no client has sent '\(body)'", world)
        }
        item.sequence = form.sequence
        guard form.body.jobOrigin == nil else { return }
        require(item.uuid == nil, "\(item.name) is stored twice", world)
        let isInOrder = earlier(than: item).allSatisfy { $0.uuid != nil }
        require(isInOrder, "\(item.name) is stored before an earlier message of its group", world)
        let uuid = NATSHeaders.text(of: .jobID, in: form.body.headers) ?? ""
        item.uuid = uuid
        item.created = form.time
        itemsByUUID[uuid] = item
    }

    /// Checks that the log has exactly the messages that no client has deleted.
    func checkStoredJobs(_ world: World) {
        for item in items where item.uuid != nil {
            if isStored(item, world) {
                require(item.goneAt == .max, "\(item.name) outlasts its delete", world)
            } else {
                require(item.mayBeDeleted, "\(item.name) is lost", world)
            }
        }
    }

    // MARK: Responses

    /// Checks the result of a send, which names the first job if it is a repetition.
    func acknowledged(_ item: Item, with result: SQSElement, _ world: World) {
        let isFirst =
            item.uuid != nil && result["MessageId"]?.text == item.uuid
            && result["SequenceNumber"]?.text == "\(item.created.rawValue)"
        require(isFirst, "\(item.name) is confirmed as another job than its first", world)
        world.statistics.features.sqs.orderedSends += 1
    }

    /// Counts a message of a batch that has failed behind an earlier one of its group.
    func noteFailure(_ outcome: SQSResponse.Outcome?, _ world: World) {
        let text: String = outcome?.element["Message"]?.text ?? ""
        let isBlocked: Bool = text.hasPrefix("The message is not stored, because an earlier one")
        if isBlocked { world.statistics.features.sqs.blockedSends += 1 }
    }

    /// Checks the messages of a receive whose last attempt began at the true time `start`.
    func received(_ messages: [SQSElement], since start: UInt64, _ world: World) -> [Receipt] {
        var receipts: [Receipt] = []
        for message in messages {
            guard let receipt = receipt(in: message, world) else { continue }
            let item = receipt.item
            let before = receipts.map(\.item).filter { $0.group == item.group }
            let isAscending = before.allSatisfy { $0.number < item.number }
            require(isAscending, "\(item.name) is repeated or overtaken in one receive", world)
            require(start <= item.goneAt, "\(item.name) returns after its delete", world)
            // A skipped message is held by another receive, or has lost its place in the order.
            let skipped = earlier(than: item).first { other in
                isStored(other, world) && !before.contains { $0 === other }
            }
            require(skipped == nil, "\(item.name) overtakes \(skipped?.name ?? "")", world)
            item.receiveCount = max(item.receiveCount, receipt.count)
            if !before.isEmpty { world.statistics.features.sqs.batchedReceives += 1 }
            receipts.append(receipt)
        }
        return receipts
    }

    private func receipt(in message: SQSElement, _ world: World) -> Receipt? {
        guard let item = itemsByUUID[message["MessageId"]?.text ?? ""] else {
            require(false, "a receive returns an unknown job", world)
            return nil
        }
        let attributes = message.map("Attributes", xml: "Attribute")
        func text(_ name: String) -> String? { attributes.first { $0.name == name }?.value.text }
        let id = text("MessageDeduplicationId")
        let isSame =
            message["Body"]?.text == item.body && text("MessageGroupId") == item.group
            && text("SequenceNumber") == "\(item.created.rawValue)"
            && (plan.deduplicatesContent ? id?.utf8.count == 64 : id == item.name)
        require(isSame, "\(item.name) returns with a change", world)
        return Receipt(
            item: item,
            handle: message["ReceiptHandle"]?.text ?? "",
            count: text("ApproximateReceiveCount").flatMap { Int($0) } ?? 0
        )
    }

    /// Notes the start of a delete, which must have no effect if its message was received again.
    func willDelete(_ receipt: Receipt) {
        if receipt.count >= receipt.item.receiveCount { receipt.item.mayBeDeleted = true }
    }

    /// Checks the outcome of a delete whose last attempt began at the true time `start`.
    func didDelete(_ receipt: Receipt, isRefused: Bool, since start: UInt64, _ world: World) {
        let item = receipt.item
        guard !isRefused else {
            world.statistics.features.sqs.lateDeletes += 1
            return require(start <= item.goneAt, "a repeated delete of \(item.name) fails", world)
        }
        require(item.mayBeDeleted, "\(item.name) is deleted with an expired handle", world)
        item.goneAt = min(item.goneAt, world.now)
    }
}
