/// The document at `/timez`: cluster time and the clocks of all nodes.
package struct TimeReport: Document {
    /// The state of one clock.
    package enum State: String, NamedCases { case ok, warn, outlier, unsynchronized }

    /// How well the clocks agree on cluster time.
    package enum Quality: String, NamedCases {
        case synchronized, disputed, holdover, unsynchronized
    }

    /// A node's clock; the numbers are `nil` without a recent measurement.
    package struct Peer: Document {
        package let node: String
        @OneOf<State> package var state: String
        @Nullable package var offsetMs: Double? = nil
        @Nullable package var boundMs: Double? = nil
        @Nullable package var rttMs: Double? = nil
        @Nullable package var clusterOffsetMs: Double?
    }

    /// A topic whose timestamps are in the future.
    package struct TopicAhead: Document {
        package let topic: String
        package let aheadMs: Double
    }

    package let node, estimate, earliest, latest: String
    @OneOf<Quality> package var quality: String
    @Nullable package var spreadMs: Double?
    @OneOf<State> package var state: String
    @Nullable package var clusterOffsetMs: Double?
    package let errorMs: Double
    package let errorSource, policy, hlc, lamport: String
    package let peers: [Peer]
    package let topicsAhead: [TopicAhead]

    /// All clocks by node name, including the answering node's.
    package var clocks: [Peer] {
        let own = Peer(node: node, state: state, clusterOffsetMs: clusterOffsetMs)
        return (peers + [own]).sorted { $0.node < $1.node }
    }
}
