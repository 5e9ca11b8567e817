import WiberRaft

extension Effect {
    /// Whether the effect only copies or acknowledges entries, which gives no component any work.
    var isReplication: Bool {
        switch self {
        case .accept, .replicate, .send(.append, _), .send(.appendResponse, _): true
        case .send, .persist, .appendControl, .committed, .role, .readReady, .readFailed,
            .configuration, .transferEnded, .snapshotNeeded:
            false
        }
    }
}
