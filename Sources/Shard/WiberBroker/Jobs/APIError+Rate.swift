package import WiberJetStream

extension APIError {
    /// The refusal of a request that would rewrite a job or a schedule beyond the account's rate.
    package static let overRate = APIError(
        tooManyRequests.status,
        tooManyRequests.code,
        "The account's changes to jobs and schedules exceed its max_bytes_per_second. Try again."
    )
}
