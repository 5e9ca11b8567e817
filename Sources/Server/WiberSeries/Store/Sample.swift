import WiberBase

/// One reading of the subject of a series.
struct Sample {
    /// The tick that begins at the time of the reading.
    var tick: Int
    /// The exact time of the reading.
    var now: Instant
    /// Changes whenever the counters start again.
    var epoch: UInt64 = 0
    /// Numbers that only grow, of which the series keeps the mean rates.
    var counters: [UInt64]
    /// Numbers of which the series keeps the peaks.
    var gauges: [UInt64] = []
}
