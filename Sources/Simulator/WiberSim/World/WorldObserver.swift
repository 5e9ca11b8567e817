package import WiberShardContext

/// Watches a simulation without changing it.
package protocol WorldObserver: AnyObject {
    /// A node has ended a turn with these effects.
    func turnEnded(_ nodeIndex: Int, _ effects: [ShardEffect])
    /// A node has sent frames to a peer, which arrive at the true time `arrival`.
    func sent(_ bytes: [UInt8], from: Int, to: Int, arriving arrival: UInt64)
}
