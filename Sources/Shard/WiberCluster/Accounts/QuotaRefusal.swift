package import WiberBase

/// The reason why an account cannot have a topic with certain settings.
package enum QuotaRefusal: Equatable {
    case noJetStream
    case noTier(replicas: Int)
    case topics(limit: Int)
    case needsMaxBytes
    case maxBytes(limit: UInt64)
    case storage(limit: UInt64, isMemory: Bool)

    /// The limit under which the metrics count the refusal.
    package var limit: Tenancy.Limit {
        switch self {
        case .noJetStream, .noTier, .topics: .topics
        case .needsMaxBytes, .maxBytes, .storage: .storage
        }
    }

    /// The error for commands and for the text protocol.
    package var text: String {
        switch self {
        case .noJetStream:
            "The account cannot have topics. Enable `jetstream` in the account's settings."
        case .noTier(let replicas):
            "The account has no tier R\(replicas). Choose a number of replicas for which it has limits."
        case .topics(let limit):
            "The account has reached its limit of \(limit) topics. Delete a topic, or raise its max_topics."
        case .needsMaxBytes:
            "The account has max_bytes_required. Create or edit the topic with --max-bytes."
        case .maxBytes(let limit):
            "The account allows a max_bytes of at most \(limit) for each topic. Choose a lower one."
        case .storage(let limit, let isMemory):
            "The account's topics would exceed its storage of \(limit) bytes. Lower a topic's"
                + " max_bytes or replicas, or raise \(isMemory ? "max_memory" : "max_disk")."
        }
    }
}
