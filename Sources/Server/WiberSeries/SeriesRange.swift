/// A span of recent time, for which a node keeps points of one resolution.
package enum SeriesRange: String, CaseIterable, Sendable {
    case fiveMinutes = "5m"
    case hour = "1h"
    case sixHours = "6h"
    case day = "24h"

    /// The time between two samples, which is called a tick, in nanoseconds.
    static let tick: Int = 2_000_000_000

    /// The number of points that cover the range.
    package var points: Int {
        switch self {
        case .fiveMinutes: 150
        case .hour, .sixHours: 180
        case .day: 144
        }
    }

    /// The samples that one point sums up, which divides the number of each longer range.
    var ticksPerPoint: Int {
        switch self {
        case .fiveMinutes: 1
        case .hour: 10
        case .sixHours: 60
        case .day: 300
        }
    }

    /// The time that one point covers, in nanoseconds.
    var step: Int { ticksPerPoint * Self.tick }
}
