public import WiberBase
import WiberJSON
public import WiberTime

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
    private let policy: ClockSettings.Policy
    private let error: Instant.Span
    private let isErrorAssumed: Bool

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

    /// The JSON of `/timez`.
    public var json: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("node", own.name)
            json.field("estimate", estimate)
            json.field("earliest", bounds.lowerBound)
            json.field("latest", bounds.upperBound)
            json.field("quality", quality.rawValue)
            json.field("spread_ms", millisecondsOf: spread)
            json.field("state", own.state.rawValue)
            json.field("cluster_offset_ms", millisecondsOf: own.reading?.clusterOffset)
            json.field("error_ms", millisecondsOf: Int64(clamping: error.nanoseconds))
            json.field("error_source", isErrorAssumed ? "assumed" : "kernel")
            json.field("policy", policy.rawValue)
            json.field("hlc", String(latest.hlc.rawValue))
            json.field("lamport", String(latest.lamport))
            json.array("peers", peers) { json, peer in json.object { peer.write(into: &$0) } }
            json.array("topics_ahead", topicsAhead) { json, topic in
                json.object { json in
                    json.field("topic", topic.name)
                    json.field("ahead_ms", millisecondsOf: Int64(clamping: topic.lead.nanoseconds))
                }
            }
        }
        return json.bytes
    }
}

extension TimeStatus.Node {
    fileprivate func write(into json: inout JSONWriter) {
        json.field("node", name)
        json.field("offset_ms", millisecondsOf: reading?.offset)
        json.field("bound_ms", millisecondsOf: reading?.bound)
        let roundTrip = reading?.roundTrip.map { Int64(clamping: $0.nanoseconds) }
        json.field("rtt_ms", millisecondsOf: roundTrip)
        json.field("cluster_offset_ms", millisecondsOf: reading?.clusterOffset)
        json.field("state", state.rawValue)
    }
}
