import WiberBase
import WiberTime

extension TimeStatus {
    /// The metrics of the cluster clock.
    package var metrics: [Metric] {
        let width = bounds.upperBound.rawValue - bounds.lowerBound.rawValue
        let qualities = ClockQuality.allCases.map { candidate in
            Self.gauge(
                "wiber_clock_quality",
                "1 for the current quality of cluster time, 0 for the others.",
                candidate == quality ? 1 : 0,
                [("quality", candidate.rawValue)]
            )
        }
        return qualities + nodeMetrics + [
            Self.gauge(
                "wiber_clock_uncertainty_seconds",
                "Width of the range that contains the true time.",
                Double(width) / 1e9
            ),
            Self.gauge(
                "wiber_clock_spread_seconds",
                "Difference between the fastest and the slowest measured clock.",
                Double(spread) / 1e9
            ),
            Self.gauge(
                "wiber_clock_topics_ahead",
                "Topics on this node whose timestamps are in the future.",
                Double(topicsAhead.count)
            ),
        ]
    }

    private var nodeMetrics: [Metric] {
        let nodes = [own] + peers
        let states = nodes.flatMap { node in
            ClockState.allCases.map { state in
                Self.gauge(
                    "wiber_clock_state",
                    "1 for the current state of a node's clock, 0 for the others.",
                    state == node.state ? 1 : 0,
                    [("node", node.name), ("state", state.rawValue)]
                )
            }
        }
        let measured = nodes.compactMap { node in node.reading.map { (node.name, $0) } }
        let offsets = measured.map { name, reading in
            Self.gauge(
                "wiber_clock_offset_seconds",
                "A node's system clock minus cluster time.",
                Double(reading.clusterOffset) / 1e9,
                [("node", name)]
            )
        }
        let errors = measured.map { name, reading in
            Self.gauge(
                "wiber_clock_offset_bound_seconds",
                "Maximum error in the measurement of a node's clock.",
                Double(reading.bound) / 1e9,
                [("node", name)]
            )
        }
        return states + offsets + errors
    }

    private static func gauge(
        _ name: String,
        _ help: String,
        _ value: Double,
        _ labels: [(String, String)] = []
    ) -> Metric {
        Metric(name: name, help: help, kind: .gauge, labels: labels, value: value)
    }
}

extension NodeClock {
    /// The metrics of the logical clocks.
    package var metrics: [Metric] {
        [
            Metric(
                name: "wiber_clock_far_future_total",
                help: "Logical clock values from other nodes that were ignored as too far ahead.",
                kind: .counter,
                labels: [],
                value: Double(farFutureCount)
            )

        ]
    }
}
