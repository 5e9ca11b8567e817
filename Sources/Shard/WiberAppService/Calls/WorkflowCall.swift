import WiberAppProtocol
import WiberBase
import WiberCluster
import WiberJSON
import WiberJetStream
import WiberMeta
import WiberShardContext

/// Reads the workflows of a queue; ``JobBatchCall`` changes them.
enum WorkflowCall {
    static let missingCode: String = "no_workflow"

    static func list(_ call: Call, _ exchange: Exchange) throws(Problem) {
        var query: JobQuery = JobQuery()
        query.workflows = WorkflowFilter(rawValue: call[.state]?.shown ?? "all")
        guard query.workflows != nil else {
            let states: String = WorkflowFilter.allCases.map(\.rawValue).joined(separator: ", ")
            throw .malformed("Invalid `state`: use one of \(states).")
        }
        query.from = try call.number(.from, in: 0...UInt64.max) ?? 0
        query.limit = try call.number(.limit, in: 1...256) ?? query.limit
        let queue: QueueRequest = try QueueRequest(.jobList, call, exchange)
        try relay(JobQuery.table.encode(query), to: queue, WorkflowPage.table, exchange)
    }

    static func describe(_ call: Call, _ exchange: Exchange) throws(Problem) {
        var request: JobRequest = try request(call)
        let longest: Instant.Span = Instant.Span(nanoseconds: JobRequest.waitMax)
        request.wait = try call.duration(.wait, atMost: longest)?.nanoseconds ?? 0
        var queue: QueueRequest = try QueueRequest(.jobInfo, call, exchange)
        queue.wait = request.wait
        try relay(JobRequest.table.encode(request), to: queue, WorkflowStatus.table, exchange)
    }

    static func results(_ call: Call, _ exchange: Exchange) throws(Problem) {
        var request: JobRequest = try request(call)
        request.wantsResults = true
        request.step = try call.number(.step, in: 1...UInt64(WorkflowPlace.steps.upperBound)) ?? 0
        request.limit = try call.number(.limit, in: 1...256) ?? 0
        var queue: QueueRequest = try QueueRequest(.jobInfo, call, exchange)
        queue.missingCode = missingCode
        try relay(JobRequest.table.encode(request), to: queue, JobPage.table, exchange)
    }

    private static func request(_ call: Call) throws(Problem) -> JobRequest {
        var request: JobRequest = JobRequest()
        request.workflow = try call.workflow()
        request.from = try call.number(.from, in: 0...UInt64.max) ?? 0
        return request
    }

    private static func relay<Reply>(
        _ payload: [UInt8],
        to queue: QueueRequest,
        _ table: FieldTable<Reply>,
        _ exchange: Exchange
    ) throws(Problem) {
        // A leader of release 0.4 would answer a list of workflows with its jobs.
        try exchange.requireCurrentLevel(for: "Workflows need")
        try queue.send(payload) { response throws(APIError) in
            exchange.context.shard.work.charge(formatted: response.count)
            let reply: Reply = try table.decode(response)
            exchange.respond(Response(200) { table.write(reply, into: &$0) })
        }
    }
}

extension Call {
    /// Returns the name of the workflow in the path.
    func workflow() throws(Problem) -> String {
        guard WorkflowPlace.isValid(name: arguments.second) else {
            throw .malformed(
                "Invalid workflow name: use 1 to \(WorkflowPlace.nameLengthMax) bytes of UTF-8,"
                    + " without control characters."
            )
        }
        return String(decoding: arguments.second, as: UTF8.self)
    }
}

extension Exchange {
    /// Refuses a request while a node of release 0.4 can lead a queue; `need` starts the reason.
    func requireCurrentLevel(for need: String) throws(Problem) {
        guard context.meta.level < .release05 else { return }
        throw Problem(.badState, "\(need) version 0.5 on all nodes. Finish the upgrade first.")
    }
}
