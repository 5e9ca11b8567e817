import WiberPeerProtocol
import WiberShardContext

extension TraceEvent.Level {
    /// The log level of a refusal.
    ///
    /// `otherReceiver` is routine, because a replaced node is dialed until the cluster forgets it.
    init(_ refusal: HelloRefusal) { self = refusal == .otherReceiver ? .debug : .warning }
}
