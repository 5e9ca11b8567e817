public import WiberBase

/// A node's view of the clocks in the cluster: the document at `/timez`.
public struct TimeStatus: Sendable {
    /// One node's clock.
    public struct Node: Sendable {
        /// The node's ID in the configuration.
        public let name: String
        /// How its clock compares with cluster time.
        public let state: ClockState
        /// `nil` without a recent measurement.
        public let reading: ClockReading?

        /// Creates an entry.
        public init(name: String, state: ClockState, reading: ClockReading?) {
            self.name = name
            self.state = state
            self.reading = reading
        }
    }

    /// The answering node.
    public let own: Node
    /// The other nodes.
    public let peers: [Node]
    /// Cluster time.
    public let estimate: Timestamp
    /// The range that contains the true time.
    public let bounds: ClosedRange<Timestamp>
    /// How well cluster time is known.
    public let quality: ClockQuality
    /// The answering node's logical clocks.
    public let latest: LogicalTime
    /// The topics whose timestamps are in the future.
    public var topicsAhead: [(name: ByteString, lead: Instant.Span)] = []
    /// The node's behavior while the clocks disagree.
    public let policy: ClockSettings.Policy
    /// The error of the node's own clock.
    public let error: Instant.Span
    /// Whether ``error`` is a setting, because the kernel reports none.
    public let isErrorAssumed: Bool

    /// Describes `clock` at the time `now`.
    public init(own: Node, peers: [Node], clock: ClusterClock, latest: LogicalTime, at now: Instant)
    {
        self.own = own
        self.peers = peers
        self.latest = latest
        estimate = clock.estimate(at: now)
        bounds = clock.bounds(at: now)
        quality = clock.quality
        policy = clock.settings.policy
        error = clock.error
        isErrorAssumed = clock.kernelError == nil
    }

    /// The difference between the fastest and the slowest measured clock, in nanoseconds.
    public var spread: Int64 {
        let offsets = peers.compactMap { $0.reading?.offset } + [0]
        return (offsets.max() ?? 0) &- (offsets.min() ?? 0)
    }
}
