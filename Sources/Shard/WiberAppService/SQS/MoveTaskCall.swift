import WiberAppProtocol
import WiberBase
import WiberJetStream
import WiberReplica
import WiberSQS
import WiberShardContext

/// Starts, lists and cancels the move tasks of a dead-letter queue.
///
/// A `TaskHandle` is the queue's name, a colon and the task's ID.
struct MoveTaskCall {
    private static let noTask = Problem(.resourceNotFound, "No move task has this TaskHandle.")

    let call: SQSCall

    private var parameters: Record { call.request.parameters }

    func start() throws(Problem) {
        let source = try queue(in: "SourceArn")
        let hasDestination = parameters.bytes("DestinationArn")?.isEmpty == false
        let destination = hasDestination ? try queue(in: "DestinationArn") : nil
        var request = MoveRequest()
        request.destination = destination?.topic ?? ""
        request.rate =
            try parameters.number("MaxNumberOfMessagesPerSecond", in: 1...MoveRequest.rateMax) ?? 0
        let digest =
            call.invocationID?.withUnsafeBytes(call.shard.digester)
            ?? Digest128(high: call.shard.random.next(), low: call.shard.random.next())
        request.id = String(decoding: MessageID.uuid(digest), as: UTF8.self)
        let names = [source] + (destination.map { [$0] } ?? [])
        try ask(.moveStart, request, about: names, MoveTask.table) { task in
            call.respond(["TaskHandle": .text(Self.handle(of: task, in: source))])
        }
    }

    func list() throws(Problem) {
        let source = try queue(in: "SourceArn")
        let range = 1...UInt64(MoveTasks.countMax)
        let count = Int(try parameters.number("MaxResults", in: range) ?? 1)
        try ask(.moveList, nil, about: [source], MoveTasks.table) { list in
            let results = list.tasks.prefix(count).map { Datum.record(record(of: $0, in: source)) }
            call.respond(["Results": .list(results)])
        }
    }

    func cancel() throws(Problem) {
        let parts = (parameters.bytes("TaskHandle") ?? []).split(
            separator: UInt8(ascii: ":"),
            maxSplits: 1
        )
        guard parts.count == 2, let source = QueueName(parts[0]) else {
            throw .invalid(
                "Invalid TaskHandle: use the one that StartMessageMoveTask has returned."
            )
        }
        guard parts[1].count <= MoveRequest.idLengthMax, call.mayUse(source) else {
            throw Self.noTask
        }
        var request = MoveRequest()
        request.id = String(decoding: parts[1], as: UTF8.self)
        try ask(.moveCancel, request, about: [source], MoveTask.table) { task throws(Problem) in
            guard task.state == .canceling || task.state == .canceled else {
                throw .invalid("The move task has already ended, so it cannot be canceled.")
            }
            call.respond(["ApproximateNumberOfMessagesMoved": .number(Int64(clamping: task.moved))])
        }
    }

    private func queue(in parameter: StaticString) throws(Problem) -> QueueName {
        let address = parameters.bytes(parameter) ?? []
        guard let name = try? QueueName(address: address[...]), call.mayUse(name) else {
            throw Problem(
                .resourceNotFound,
                "The \(parameter) is not that of a queue of this user."
            )
        }
        return name
    }

    /// Sends a request to the first of some queues, which must all exist.
    private func ask<Response>(
        _ endpoint: Endpoint,
        _ body: MoveRequest?,
        about queues: [QueueName],
        _ table: FieldTable<Response>,
        then handler: @escaping (Response) throws(Problem) -> Void
    ) throws(Problem) {
        let payload: [UInt8] = body.map(MoveRequest.table.encode) ?? []
        try call.require(queues[0].subject(endpoint))
        call.whenCurrent { () throws(Problem) in
            for name in queues where call.topic(of: name)?.configuration.intended.isJobQueue != true
            {
                throw Problem(.resourceNotFound, "The queue \(name) does not exist.")
            }
            call.ask(endpoint, payload, about: queues[0]) { outcome throws(Problem) in
                let response = Result { () throws(APIError) in try table.decode(try outcome.get()) }
                if case .failure(let error) = response, error.status == 404 { throw Self.noTask }
                try handler(try response.mapError(Problem.init).get())
            }
        }
    }

    private static func handle(of task: MoveTask, in queue: QueueName) -> String {
        "\(queue):\(task.id)"
    }

    private func record(of task: MoveTask, in source: QueueName) -> Record {
        let status =
            switch task.state {
            case .running: "RUNNING"
            case .canceling: "CANCELLING"
            case .completed: "COMPLETED"
            case .canceled: "CANCELLED"
            case .failed: "FAILED"
            }
        let site = call.site
        return [
            "TaskHandle": task.state == .running ? .text(Self.handle(of: task, in: source)) : nil,
            "Status": .text(status),
            "SourceArn": .text(site.arn(of: source)),
            "DestinationArn": QueueName(topic: task.destination).map { .text(site.arn(of: $0)) },
            "MaxNumberOfMessagesPerSecond": task.rate == 0
                ? nil : .number(Int64(clamping: task.rate)),
            "ApproximateNumberOfMessagesMoved": .number(Int64(clamping: task.moved)),
            "ApproximateNumberOfMessagesToMove": .number(Int64(clamping: task.total)),
            "FailureReason": task.problem.isEmpty ? nil : .text(task.problem),
            "StartedTimestamp": .number(Int64(clamping: task.started.rawValue / 1_000_000)),
        ]
    }
}
