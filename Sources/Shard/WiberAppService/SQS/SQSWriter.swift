import WiberAppProtocol
import WiberBase
import WiberSQS
import WiberShardContext

/// Writes the responses of SQS, and counts its operations and errors.
final class SQSWriter {
    private let shard: ShardContext
    private var operationCounts: [UInt64] = Operation.allCases.map { _ in 0 }
    private var faultCounts: [Fault: UInt64] = [:]

    init(_ shard: ShardContext) { self.shard = shard }

    func count(_ operation: Operation) { operationCounts[operation.rawValue] += 1 }

    func response(_ result: Record, to request: Request) -> Response {
        let response = request.encoding.response(result, of: request.operation, id: randomUUID())
        shard.work.charge(bytes: 4 * response.body.count)
        return response
    }

    func response(for problem: Problem, to head: RequestHead) -> Response {
        faultCounts[Fault(problem), default: 0] += 1
        return Encoding(head).response(for: problem, id: randomUUID())
    }

    func randomUUID() -> [UInt8] {
        MessageID.uuid(Digest128(high: shard.random.next(), low: shard.random.next()))
    }

    var metrics: [Metric] {
        let requests = zip(Operation.allCases, operationCounts).filter { $0.1 > 0 }.map {
            Metric.counter("wiber_sqs_requests_total", "Requests of SQS, by operation.", $0.1)
                .labelled([("operation", $0.0.name.text)])
        }
        let errors = Fault.allCases.compactMap { fault in
            faultCounts[fault].map {
                Metric.counter("wiber_sqs_errors_total", "Failed requests of SQS, by error.", $0)
                    .labelled([("error", fault.rawValue)])
            }
        }
        return requests + errors
    }
}
