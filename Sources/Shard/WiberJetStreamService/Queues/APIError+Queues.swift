import WiberBase
package import WiberJetStream

/// The refusals of the creation and the edit of a queue, which are whole sentences.
extension APIError {
    /// Whether another edit has come between the reading and the writing of this one.
    package var isConflict: Bool { self == .settingsChanged || self == .editConflict }

    /// Whether a creation has failed, because a half exists with other settings.
    package var meansExisting: Bool {
        code == Self.streamNameInUse.code || code == Self.consumerExists.code
    }

    static func overtakingJobs(in queue: ByteString) -> APIError {
        conflict(
            "Cannot lower the delay of the ordered queue \(queue): new jobs would overtake its"
                + " delayed ones. Stop adding jobs, and wait until none is delayed or blocked."
        )
    }

    static func stranded(_ schedule: ScheduleInfo, in queue: ByteString) -> APIError {
        conflict(
            "Cannot change the subjects of queue \(queue): schedule \(schedule.name) adds jobs on"
                + " \(schedule.settings.subject). Keep that subject, or pause the schedule and"
                + " change it later."
        )
    }

    static func inactiveQueue(_ name: ByteString) -> APIError {
        conflict(
            "Topic \(name) is not an active job queue. If it is a standby, connect to the primary."
                + " Otherwise, see `\(shell: "wiber topic info \(name)")`."
        )
    }

    static func incompleteQueue(_ name: ByteString) -> APIError {
        APIError(
            consumerNotFound.status,
            consumerNotFound.code,
            "Queue \(name) is not complete yet. If this lasts, repeat `wiber queue add`."
        )
    }

    static func queueExists(_ text: String) -> APIError {
        APIError(streamNameInUse.status, streamNameInUse.code, text)
    }

    /// One half of a queue was written, and the other one has met `cause`.
    static func halfWritten(_ name: ByteString, because cause: APIError) -> APIError {
        let reason: Substring = cause.text.dropLast(
            cause.text.utf8.last == UInt8(ascii: ".") ? 1 : 0
        )
        return APIError(
            unavailable.status,
            unavailable.code,
            "The outcome is unknown, and queue \(name) may have only some of the settings:"
                + " \(reason). Repeat the request."
        )
    }

    private static func conflict(_ text: String) -> APIError {
        APIError(409, badRequest.code, text)
    }
}
