import WiberCluster
import WiberJetStream

extension APIError {
    /// The account has reached its limit on storage.
    static var storageFull: APIError {
        APIError(500, 10_047, "insufficient storage resources available")
    }

    /// Translates a limit of an account into nats-server's error.
    init(_ refusal: QuotaRefusal) {
        self =
            switch refusal {
            case .noJetStream: APIError(503, 10_039, "JetStream not enabled for account")
            case .noTier:
                APIError(400, 10_120, "no JetStream default or applicable tiered limit present")
            case .topics: .tooManyStreams
            case .needsMaxBytes:
                APIError(400, 10_113, "account requires a stream config to have max bytes set")
            case .maxBytes:
                APIError(400, 10_122, "stream max bytes exceeds account limit max stream bytes")
            case .storage(_, isMemory: true):
                APIError(500, 10_028, "insufficient memory resources available")
            case .storage: .storageFull
            }
    }
}
