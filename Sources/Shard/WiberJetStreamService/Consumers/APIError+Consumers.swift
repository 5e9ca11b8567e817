import WiberJetStream

extension APIError {
    static let consumerMemoryFull = APIError(
        503,
        10_023,
        "insufficient resources: the consumers on the stream's leader have reached consumer_memory"
    )
}
