import WiberPeerProtocol
import WiberShardContext

extension TraceEvent.Level {
    /// The log level of a refusal.
    ///
    /// `otherReceiver` is routine, because a replaced node is dialed until the cluster forgets it.
    /// With routes, so is `unknownNode`, because that is how a new node learns that it was added.
    init(_ refusal: HelloRefusal, _ configuration: NodeConfiguration) {
        let isJoining = refusal == .unknownNode && configuration.routes != nil
        self = refusal == .otherReceiver || isJoining ? .debug : .warning
    }
}
