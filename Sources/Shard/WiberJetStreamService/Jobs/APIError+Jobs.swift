import WiberBase
import WiberJetStream

/// The errors of the requests about jobs (docs/reference/queues.md).
extension APIError {
    static let invalidJobKey = badJobRequest(
        "Invalid key: use one subject token of at most \(JobIdentity.keyLengthMax) bytes,"
            + " without wildcards."
    )
    static let invalidJobID = badJobRequest(
        "Invalid job ID: use 1 to \(JobIdentity.idLengthMax) bytes."
    )
    static let invalidJobQuery = badJobRequest(
        "A list needs a limit from 1 to 256, and one of the states delayed, waiting, running,"
            + " retrying, canceling and dead."
    )

    static func badJobRequest(_ text: String) -> APIError {
        APIError(badRequest.status, badRequest.code, text)
    }

    static func notQueue(_ topic: ByteString) -> APIError {
        badJobRequest("Topic \(topic) is not a job queue. List the queues with `wiber queue ls`.")
    }

    static func noKeys(in queue: ByteString) -> APIError {
        badJobRequest("Queue \(queue) has no keys. Omit the key.")
    }

    static func missingKey(in queue: ByteString) -> APIError {
        badJobRequest("Queue \(queue) names a job by its key and its ID. Add the key.")
    }

    static func notRetried(_ reason: String) -> APIError {
        APIError(409, badRequest.code, "Cannot retry the job: \(reason)")
    }

    static func jobIsMoving(to topic: ByteString) -> APIError {
        APIError(
            unavailable.status,
            unavailable.code,
            "A job is still moving to topic \(topic). Repeat the request, and run `wiber doctor` if"
                + " that fails too."
        )
    }
}
