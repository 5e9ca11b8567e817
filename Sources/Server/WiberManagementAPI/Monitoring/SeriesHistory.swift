/// The recent history of the cluster, of a topic or of a consumer.
package struct SeriesHistory: Document {
    /// A span of recent time.
    package enum Range: String, NamedCases {
        case fiveMinutes = "5m"
        case hour = "1h"
        case sixHours = "6h"
        case day = "24h"
    }

    /// A node that was asked for its samples.
    package struct Node: Document {
        package let id: String
        package let answered: Bool
        /// The cluster time at which the node began to record.
        @Nullable package var sinceMs: UInt64?
    }

    package let range: Range
    /// The cluster time at which the first point begins, and the length of a point.
    package let startMs, stepMs: Int64
    /// Whether a node lacked the memory for some of the points.
    package let incomplete: Bool
    package let nodes: [Node]
    /// The values of each name, which are `nil` where no node has a sample.
    package let series: [String: [Double?]]
}
