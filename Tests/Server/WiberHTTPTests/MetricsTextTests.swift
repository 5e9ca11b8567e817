import Testing
import WiberNode
import WiberShardContext

@testable import WiberHTTP

@Suite("Metrics in Prometheus's form")
struct MetricsTextTests {
    private func metric(_ name: String, _ labels: [(String, String)], _ value: Double) -> Metric {
        Metric(name: name, help: "Help.", kind: .gauge, labels: labels, value: value)
    }

    @Test func `the samples of a metric are grouped under one header`() {
        let text = MetricsText.render([
            metric("a", [("topic", "x")], 1), metric("b", [], 2), metric("a", [("topic", "y")], 3),
        ])
        #expect(
            text == """
                # HELP a Help.
                # TYPE a gauge
                a{topic="x"} 1
                a{topic="y"} 3
                # HELP b Help.
                # TYPE b gauge
                b 2

                """
        )
    }

    @Test func `labels and odd numbers are escaped as the format says`() {
        let text = MetricsText.render([
            metric("a", [("x", "1\"2\\3\n4"), ("y", "z")], 0.5), metric("b", [], .nan),
            metric("c", [], .infinity), metric("d", [], 1e18),
        ])
        #expect(text.contains(#"a{x="1\"2\\3\n4",y="z"} 0.5"#))
        #expect(text.contains("b NaN\n") && text.contains("c +Inf\n") && text.contains("d 1e+18\n"))
    }

    @Test func `the series of a histogram share one header`() {
        let series = [("_bucket", [("le", "+Inf")]), ("_sum", []), ("_count", [])]
        let metrics = series.map { suffix, labels in
            var metric = Metric(
                name: "a",
                help: "Help.",
                kind: .histogram,
                labels: labels,
                value: 2
            )
            metric.suffix = suffix
            return metric
        }
        #expect(
            MetricsText.render(metrics) == """
                # HELP a Help.
                # TYPE a histogram
                a_bucket{le="+Inf"} 2
                a_sum 2
                a_count 2

                """
        )
    }

    @Test func `process metrics have plausible values`() {
        let metrics = ProcessMetrics.current
        let values = Dictionary(uniqueKeysWithValues: metrics.map { ($0.name, $0.value) })
        #expect((values["process_resident_memory_bytes"] ?? 0) > 1e6)
        #expect((values["process_open_fds"] ?? 0) >= 3)
        #expect((values["process_max_fds"] ?? 0) >= 64)
        #expect((values["process_start_time_seconds"] ?? 0) > 1e9)
        #expect((values["process_threads"] ?? 0) >= 1)
    }
}
