import WiberBase
import WiberConsumer

/// The rules for the metadata key that names a consumer's dead-letter topic.
enum DeadLetterMetadata {
    private static let key = ConsumerConfiguration.deadLetterKey

    /// Checks the settings of a consumer of `topic`.
    ///
    /// The dead-letter topic need not exist yet.
    static func check(_ settings: ConsumerConfiguration, topic: TopicConfiguration) throws(APIError)
    {
        guard let target = settings.deadLetterTopic else { return }
        guard target != topic.name || topic.isJobQueue else {
            throw refusal(
                "Topic \(target) cannot be its own dead-letter topic. Choose another one."
            )
        }
        guard settings.ackPolicy == .explicit else {
            throw refusal("A dead-letter topic (\(key)) requires the ack policy explicit.")
        }
    }

    private static func refusal(_ text: String) -> APIError { APIError(400, 10_003, text) }
}
