/// The operations of a permitted user, each of which passes its result to the queue's checker.
extension SQSClient {
    /// A job that a client has received, and its `ReceiptHandle`.
    typealias Receipt = (job: SQSQueueChecker.Job, handle: String)

    /// The parameters of `ReceiveMessage`, with the times in seconds.
    struct Poll {
        var count: UInt64 = 10
        var visibility: UInt64?
        var wait: UInt64?
        /// The wanted attributes: `All`, a name, or a prefix with `.*`.
        var selector: String? = "All"
    }

    func create(_ queue: SQSQueueChecker, _ world: World, then: @escaping () -> Void) {
        let attributes = queue.plan.attributes.map { ($0.name, SQSValue.text($0.text)) }
        let request = SQSRequest(
            operation: "CreateQueue",
            members: [
                ("QueueName", .text(queue.name)), ("Attributes", .map("Attribute", attributes)),
            ]
        )
        perform(request, world) { response, world in
            queue.created(at: response.content["QueueUrl"]?.text, world)
            then()
        }
    }

    func send(_ messages: [SentMessage], to queue: SQSQueueChecker, _ world: World) {
        let request = SQSRequest("SendMessage", queue.name, entries: messages.map(\.parameters))
        perform(request, world) { response, world in
            for (index, message) in messages.enumerated() {
                let allowed = message.isValid ? nil : "InvalidMessageContents"
                guard let result = response.result(at: index, allowing: allowed, world) else {
                    continue
                }
                queue.acknowledged(message, with: result, world)
            }
        }
    }

    func receive(
        _ poll: Poll,
        from queue: SQSQueueChecker,
        _ world: World,
        then: @escaping ([Receipt]) -> Void
    ) {
        var request = SQSRequest(operation: "ReceiveMessage", queue: queue.name)
        request.members = [
            ("MaxNumberOfMessages", .number(poll.count)),
            ("AttributeNames", .list("AttributeName", [.text("All")])),
        ]
        if let time = poll.visibility { request.members += [("VisibilityTimeout", .number(time))] }
        if let time = poll.wait { request.members += [("WaitTimeSeconds", .number(time))] }
        if let selector = poll.selector {
            let names = SQSValue.list("MessageAttributeName", [.text(selector)])
            request.members.append(("MessageAttributeNames", names))
        }
        perform(request, world) { response, world in
            let messages = response.content.list("Messages", xml: "Message")
            let text = "a receive of \(poll.count) messages returns \(messages.count)"
            SQSCheck.responses.require(messages.count <= poll.count, text, world)
            let receipts = messages.compactMap { message -> Receipt? in
                queue.received(message, selector: poll.selector, since: response.start, world)
                    .map { ($0, message["ReceiptHandle"]?.text ?? "") }
            }
            then(receipts)
        }
    }

    func delete(_ receipts: [Receipt], from queue: SQSQueueChecker, _ world: World) {
        for receipt in receipts { receipt.job.mayBeDeleted = true }
        let entries = receipts.map { [("ReceiptHandle", SQSValue.text($0.handle))] }
        perform(SQSRequest("DeleteMessage", queue.name, entries: entries), world) {
            response,
            world in
            for (index, receipt) in receipts.enumerated()
            where response.result(at: index, allowing: nil, world) != nil {
                queue.deleted(receipt.job, world)
            }
        }
    }

    func changeVisibility(
        of receipts: [Receipt],
        to seconds: UInt64,
        in queue: SQSQueueChecker,
        _ world: World
    ) {
        let entries: [[SQSValue.Member]] = receipts.map {
            [("ReceiptHandle", .text($0.handle)), ("VisibilityTimeout", .number(seconds))]
        }
        let request = SQSRequest("ChangeMessageVisibility", queue.name, entries: entries)
        let stale = "InvalidParameterValue"
        send(request, world) { response, world in
            guard let response else { return }
            response.requireSuccess(allowing: stale, world)
            for (index, receipt) in receipts.enumerated() {
                if response.result(at: index, allowing: stale, world) != nil {
                    world.statistics.features.sqs.visibilityChanges += 1
                } else if response.outcome(at: index)?.code == stale {
                    queue.refusedHandle(of: receipt.job, world)
                }
            }
        }
    }

    func purge(_ queue: SQSQueueChecker, _ world: World) {
        let finish = queue.willPurge()
        send(SQSRequest(operation: "PurgeQueue", queue: queue.name), world) { response, world in
            response?.requireSuccess(allowing: nil, world)
            finish(response, world)
        }
    }

    /// Reads all attributes, and calls `then` with the three counts.
    func count(
        _ queue: SQSQueueChecker,
        _ world: World,
        then: @escaping (SQSQueueChecker.Counts) -> Void
    ) {
        var request = SQSRequest(operation: "GetQueueAttributes", queue: queue.name)
        request.members = [("AttributeNames", .list("AttributeName", [.text("All")]))]
        perform(request, world) { response, world in
            then(queue.described(by: response.content.map("Attributes", xml: "Attribute"), world))
        }
    }

    /// Sends a request, and calls `handler` only if it succeeds.
    func perform(
        _ request: SQSRequest,
        allowing code: String? = nil,
        _ world: World,
        then handler: @escaping (SQSResponse, World) -> Void
    ) {
        send(request, world) { response, world in
            response?.requireSuccess(allowing: code, world)
            if let response, response.code == nil { handler(response, world) }
        }
    }
}

extension SQSResponse {
    /// Checks that a valid request fails only with `allowed`, or for a temporary cause.
    func requireSuccess(allowing allowed: String?, _ world: World) {
        let isExpected = code == nil || code == allowed || code == Self.unavailable && status == 503
        SQSCheck.responses.require(isExpected, "a valid request gets \(self)", world)
    }

    /// Checks the outcome for a message in the same way, and returns it if it is a success.
    func result(at index: Int, allowing allowed: String?, _ world: World) -> SQSElement? {
        let outcome = outcome(at: index)
        SQSCheck.responses.require(
            outcome.map { [nil, allowed, Self.unavailable].contains($0.code) } == true,
            "\(self) has for entry \(index): \(outcome?.element["Message"]?.text ?? "nothing")",
            world
        )
        return outcome?.code == nil ? outcome?.element : nil
    }
}
