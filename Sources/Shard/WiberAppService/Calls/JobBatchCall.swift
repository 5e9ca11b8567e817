import WiberAppProtocol
import WiberBase
import WiberJSON
import WiberJetStream

/// Changes the jobs of a workflow, or those with a state or a key, one page after another.
final class JobBatchCall {
    private let exchange: Exchange
    private var queue: QueueRequest
    private var request = JobRequest()
    private var total = JobChanges()

    init(_ endpoint: Endpoint, _ call: Call, _ exchange: Exchange) throws(Problem) {
        self.exchange = exchange
        queue = try QueueRequest(endpoint, call, exchange)
        guard call.route == .cancelJobs || call.route == .retryJobs else {
            try exchange.requireCurrentLevel(for: "Workflows need")
            request.workflow = try call.workflow()
            request.skips = call.route == .skipWorkflow
            queue.missingCode = WorkflowCall.missingCode
            return
        }
        guard let name = call[.state] else {
            guard call[.key] != nil else { throw .malformed("Give `state`, `key` or both.") }
            request.isForAll = true
            return
        }
        request.state = JobState(rawValue: name.shown)
        guard request.state != nil else {
            throw .malformed(
                "Invalid `state`: use blocked, delayed, waiting, running, retrying or dead."
            )
        }
    }

    func start() throws(Problem) {
        try queue.send(JobRequest.table.encode(request)) { [self] reply throws(APIError) in
            advance(past: try JobChanges.table.decode(reply))
        }
    }

    private func advance(past page: JobChanges) {
        total.changed &+= page.changed
        total.canceling &+= page.canceling
        total.skipped &+= page.skipped
        guard page.next > request.from else {
            return exchange.respond(Response(200) { JobChanges.table.write(total, into: &$0) })
        }
        request.from = page.next
        request.before = page.before
        queue.remark = " At least \(total.changed) of the jobs were changed before that."
        exchange.attempt(start)
    }
}
