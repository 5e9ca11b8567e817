import WiberBase

/// A client that follows each valid request with a forbidden one on the same connection.
final class SQSForger {
    private let client: SQSClient
    private let checker: SQSChecker
    private var random: RandomSource

    init(_ checker: SQSChecker, seed: UInt64) {
        self.checker = checker
        random = RandomSource(seed: seed)
        client = SQSClient(name: "forger", SQSUsers.app.signer, checker, seed: random.next())
        client.attemptsMax = 1
    }

    var isBusy: Bool { client.isBusy }

    func act(_ world: World) {
        guard !isBusy, let queue = random.pick(checker.queues), queue.exists else { return }
        client.signer = SQSUsers.app.signer
        let lookup = SQSRequest(
            operation: "GetQueueUrl",
            members: [("QueueName", .text(queue.name))]
        )
        client.send(lookup, world) { [unowned self] response, world in
            response?.requireSuccess(allowing: nil, world)
            forge(for: queue, world)
        }
    }

    private func forge(for queue: SQSQueueChecker, _ world: World) {
        let user = random.pick([.app, .app, .app, .sender, .outsider]) ?? SQSUsers.app
        let forgery = user == .app ? random.pick(SQSRequest.Forgery.allCases) : nil
        let flaw = forgery.map { "the forgery \($0)" } ?? "the permissions of \(user)"
        var request = SQSRequest(
            operation: random.pick(["ReceiveMessage", "PurgeQueue", "DeleteQueue"]) ?? "",
            queue: queue.name
        )
        if user != .sender, random.chance(perMille: 600) {
            let messages = (0..<random.draw(1...2)).map { _ in queue.newMessage(from: nil) }
            for message in messages { message.ban = (.signatures, "has \(flaw)") }
            request = SQSRequest("SendMessage", queue.name, entries: messages.map(\.parameters))
        }
        request.forgery = forgery
        client.signer = user.signer
        client.send(request, world) { response, world in
            guard let response, response.status != 503 else { return }
            let text = "a request with \(flaw) gets \(response)"
            SQSCheck.signatures.require(response.status == 403, text, world)
            world.statistics.features.sqs.forgeries += 1
        }
    }
}
