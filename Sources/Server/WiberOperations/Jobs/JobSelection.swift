package import WiberJetStream
import WiberManagementAPI
import WiberNodeClient

/// The jobs of a queue that have a state, a key or both, or that are in one workflow.
package struct JobSelection: Sendable {
    private let queue: String
    private let firstRequest: JobRequest
    private let key: String?

    /// Creates a selection; without a state, it has all jobs to which a change applies.
    package init(in queue: String, state: JobState?, key: String?) {
        var request: JobRequest = JobRequest()
        request.state = state
        request.isForAll = state == nil
        (self.queue, self.key, firstRequest) = (queue, key, request)
    }

    /// Selects the jobs of a workflow; with `skips`, a cancel skips its failed jobs instead.
    package init(in queue: String, workflow: String, key: String?, skips: Bool = false) {
        var request: JobRequest = JobRequest()
        request.workflow = workflow
        request.skips = skips
        (self.queue, self.key, firstRequest) = (queue, key, request)
    }

    /// Cancels or retries the jobs page by page, and returns the sums of all pages.
    ///
    /// It ends at the jobs that existed when it began, so a job that dies again is not retried again.
    package func change(
        with endpoint: Endpoint,
        send: (QueueCall<JobChanges>) async throws -> JobChanges
    ) async throws -> JobChanges {
        var request: JobRequest = firstRequest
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
