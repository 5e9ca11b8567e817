/// Has the models of the SQS queues, and checks that an election alone fails no request.
final class SQSChecker {
    let queues = PlannedSQSQueue.allCases.map(SQSQueueChecker.init)
    let fifoQueues = PlannedFIFOQueue.allCases.map(FIFOQueueChecker.init)
    /// Whether the clients' nodes are healthy, and at most one other node is down.
    var isHealthy = false

    func queue(named name: String) -> SQSQueueChecker? { queues.first { $0.name == name } }

    /// Checks the response to any attempt, even if its client repeats the request.
    func didAnswer(_ response: SQSResponse, of client: String, _ world: World) {
        guard isHealthy else { return }
        let entry = response.failures.first { $0["Code"]?.text == SQSResponse.unavailable }
        let text = entry?["Message"]?.text ?? ""
        let isServed = response.status != 503 && entry == nil
        SQSCheck.elections.require(isServed, "\(client) gets \(response) \(text)", world)
        world.statistics.features.sqs.requestsInElection += 1
    }

    func didNotAnswer(_ request: SQSRequest, of client: String, _ world: World) {
        let text = "\(client) gets no response to \(request.operation)"
        SQSCheck.elections.require(!isHealthy, text, world)
    }
}
