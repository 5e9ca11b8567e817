package import WiberJetStream
import WiberManagementAPI
import WiberNodeClient

/// The jobs of a queue that have a state, a key or both.
package struct JobSelection: Sendable {
    private let queue: String
    private let state: JobState?
    private let key: String?

    /// Creates a selection; without a state, it has all jobs to which a change applies.
    package init(in queue: String, state: JobState?, key: String?) {
        self.queue = queue
        self.state = state
        self.key = key
    }

    /// Cancels or retries the jobs page by page, and returns the sums of all pages.
    ///
    /// It ends at the jobs that existed when it began, so a job that dies again is not retried again.
    package func change(
        with endpoint: Endpoint,
        send: (QueueCall<JobChanges>) async throws -> JobChanges
    ) async throws -> JobChanges {
        var request = JobRequest()
        request.state = state
        request.isForAll = state == nil
        var total = JobChanges()
        while true {
            let page: JobChanges
            do {
                page = try await send(.page(endpoint, request, key: key, in: queue))
            } catch {
                guard total.changed > 0,
                    let cause = error as? APIFailure ?? ClientError(reporting: error)?.failure
                else { throw error }
                throw ClientError.failed(
                    cause.code,
                    "\(cause.error) At least \(total.changed) of the jobs were changed before"
                        + " that. Repeat the request for the others."
                )
            }
            total.changed &+= page.changed
            total.canceling &+= page.canceling
            total.skipped &+= page.skipped
            guard page.next > request.from else { return total }
            request.from = page.next
            request.before = page.before
        }
    }
}
