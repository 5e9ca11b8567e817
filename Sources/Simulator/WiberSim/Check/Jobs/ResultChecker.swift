import WiberBase
import WiberJetStream

/// Checks that a job's status has the result that its worker has sent
/// (docs/design/jobs.md#job-results).
///
/// Each success of every other job has a result, which differs between the job's deliveries. So has
/// that of a job whose ID others share.
struct ResultChecker {
    static let check = "job results"

    private var sent: Set<[UInt8]> = []
    private var reported: [UInt8]?

    /// Returns the result with which a worker acknowledges a delivery, if the job has results.
    mutating func result(of job: JobRecord, delivery: UInt64) -> [UInt8]? {
        guard job.number.isMultiple(of: 2) || job.isShared else { return nil }
        // The marker lets the check of erasures find the result.
        let result = Array(#"{"of":"\#(job.marker)", "delivery":\#(delivery)}"#.utf8)
        sent.insert(result)
        return result
    }

    func hasSent(_ result: [UInt8]) -> Bool { sent.contains(result) }

    /// Returns what is wrong with a status, or `nil`.
    mutating func problem(in status: JobStatus, mayBeDropped: Bool) -> String? {
        let hasResult = status.state == .done && !sent.isEmpty
        guard let result = status.result else {
            guard hasResult else { return status.isResultDropped ? "has dropped no result" : nil }
            return status.isResultDropped && mayBeDropped ? nil : "has lost its result"
        }
        let text = String(decoding: result, as: UTF8.self)
        guard hasResult, sent.contains(result) else { return "has the unknown result \(text)" }
        guard reported ?? result == result else { return "has changed its result to \(text)" }
        reported = result
        return nil
    }
}
