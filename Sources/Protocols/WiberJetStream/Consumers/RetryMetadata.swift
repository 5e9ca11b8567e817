import WiberBase
import WiberConsumer

/// The rules for the metadata key with a consumer's delays after failed attempts.
enum RetryMetadata {
    private static let key = RetryDelays.metadataKey

    static func check(_ settings: ConsumerConfiguration) throws(APIError) {
        guard settings.retryDelays != nil else { return }
        guard settings.ackPolicy == .explicit else {
            throw refusal("Retry delays (\(key)) require the ack policy explicit.")
        }
        guard settings.backoff.isEmpty else {
            throw refusal(
                "Retry delays (\(key)) cannot be combined with backoff. Remove one of them."
            )
        }
    }

    private static func refusal(_ text: String) -> APIError { APIError(400, 10_003, text) }
}
