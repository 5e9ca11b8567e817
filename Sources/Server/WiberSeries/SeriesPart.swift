/// The points of a window that one node has recorded, which nodes send to each other as JSON.
package struct SeriesPart: Codable, Sendable {
    /// Consecutive points with the same values.
    struct Run: Codable, Equatable {
        /// The position of the first point in the window.
        var first: Int
        var count: Int
        /// The ticks of each point that have a sample.
        var ticks: Int
        /// The sums of the rates over these ticks, and then the peaks of the gauges.
        var values: [Double]
    }

    /// Whether the node lacked the memory for some of the points.
    var isIncomplete = false
    var runs: [Run] = []
    /// The cluster time at which the node began to record, in milliseconds since 1970.
    var since: Int?
}
