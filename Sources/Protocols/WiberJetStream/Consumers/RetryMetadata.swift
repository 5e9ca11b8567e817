import WiberBase
public import WiberConsumer

/// The rules for the metadata key with a consumer's delays after failed attempts.
enum RetryMetadata {
    fileprivate static let key = RetryDelays.metadataKey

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

    fileprivate static func refusal(_ text: String) -> APIError { APIError(400, 10_003, text) }
}

extension ConsumerConfiguration {
    /// The reason why a cluster below feature level 3 cannot have a consumer with these settings.
    public var refusalAtSecondLevel: APIError? {
        guard retryDelays != nil else { return nil }
        return RetryMetadata.refusal(
            "\(RetryMetadata.key) needs feature level 3. Run `wiber cluster status` to see what it waits for."
        )
    }
}
