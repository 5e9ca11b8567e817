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
        "A list needs a limit from 1 to 256, and one of the states blocked, delayed, waiting,"
            + " running, retrying, canceling, dead, done and canceled."
    )
    static let invalidJobDelay = badJobRequest(
        "Invalid delay: use a duration such as 90s, 1h30m or 3d, or an RFC 3339 time, at most 100"
            + " years ahead."
    )
    static let invalidJobWait = badJobRequest(
        "Only JOB.INFO takes a wait, which is in nanoseconds and at most 2 minutes."
    )
    static let tooManyJobWaits = APIError(
        tooManyRequests.status,
        tooManyRequests.code,
        "Too many requests wait for jobs of this key or account. Ask without a wait, or later."
    )
    static let unusedCreationTime = badJobRequest(
        "An erasure covers all jobs with an ID. Remove the field created."
    )
    static let unusedDelay = badJobRequest("Only JOB.RESCHEDULE takes a delay. Remove it.")
    static let invalidJobSelection = badJobRequest(
        "Only a cancel or a retry can name many jobs. Give it either state or all."
    )

    static let invalidWorkflowName = badJobRequest(
        "Invalid workflow name: use 1 to \(WorkflowPlace.nameLengthMax) bytes of text, without"
            + " control characters."
    )
    static let invalidWorkflowRequest = badJobRequest(
        "Only JOB.INFO, JOB.RETRY and JOB.CANCEL take a workflow, and only JOB.CANCEL takes skip."
    )
    static let invalidResultLimit = badJobRequest("A page of results has at most 256 jobs.")

    static func unknownWorkflowField(_ name: String, among known: [String]) -> APIError {
        badJobRequest(
            "This request about a workflow has no field '\(name.prefix(64))'. Use"
                + " \(known.joined(separator: ", ")), and put a key at the end of the subject."
        )
    }

    static func unknownWorkflow(_ name: ByteString, in queue: ByteString) -> APIError {
        APIError(
            404,
            messageNotFound.code,
            "Queue \(queue) has no workflow '\(name)', or no longer remembers it. Check the name and"
                + " the key."
        )
    }

    static func noSpaceForJob(_ reason: String) -> APIError {
        APIError(507, badRequest.code, "No further job can move. \(reason)")
    }

    static let noSpaceForRecord: APIError = .init(
        507,
        badRequest.code,
        "A disk of the queue is too full to record the end of a workflow's job. Free some space"
            + " first. `wiber doctor` says how."
    )

    static let idsOfOneKey = badJobRequest(
        "A purge can free only the IDs of all keys. Omit either the key or the option ids."
    )

    static func unknownPurgeField(_ name: String) -> APIError {
        badJobRequest(
            "A purge has no field '\(name.prefix(64))'. Use running or ids, and put a key at the"
                + " end of the subject."
        )
    }

    static func unknownJobField(_ name: String) -> APIError {
        badJobRequest(
            "A request for many jobs has no field '\(name.prefix(64))'. Use state or all, and put a"
                + " key at the end of the subject."
        )
    }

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
        badJobRequest(
            "Queue \(queue) has keys, which name its jobs and workflows. Add the key."
                + " For an SQS message without a group, it is '~'."
        )
    }

    static func invalidJobState(among states: [JobState]) -> APIError {
        badJobRequest(
            "Invalid state: use one of \(states.map(\.rawValue).joined(separator: ", "))."
        )
    }

    static func cannot(_ verb: String, _ reason: String) -> APIError {
        APIError(409, badRequest.code, "Cannot \(verb) the job: \(reason)")
    }

    static func jobIDInUse(isRetry: Bool) -> APIError {
        cannot(
            isRetry ? "retry" : "reschedule",
            "it is dead, and an unfinished job has its ID. Try again once that job has ended."
        )
    }

    static func jobNotStored(_ state: JobState) -> APIError {
        let text =
            state == .unknown
            ? "The queue stores no job with this ID. Check the ID and the key."
            : "The job is \(state.rawValue), so its payload is deleted."
        return APIError(404, messageNotFound.code, text)
    }
}
