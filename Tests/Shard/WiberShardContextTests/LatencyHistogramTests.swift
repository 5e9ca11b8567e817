import Testing
import WiberBase
import WiberJSON

@testable import WiberShardContext

@Suite("Latency histogram")
struct LatencyHistogramTests {
    @Test func `buckets include their bound, and are cumulative only for Prometheus`() {
        var histogram = LatencyHistogram()
        histogram.record(Instant.Span(nanoseconds: 100_000))
        histogram.record(Instant.Span(nanoseconds: 101_000), count: 2)
        histogram.record(.seconds(11))
        var json = JSONWriter()
        json.object(histogram.write)
        #expect(
            String(decoding: json.bytes, as: UTF8.self)
                == #"{"bounds":[0.0001,0.00025,0.0005,0.001,0.0025,0.005,0.01,0.025,0.05,0.1,0.25,"#
                + #"0.5,1,2.5,5,10],"counts":[1,2,0,0,0,0,0,0,0,0,0,0,0,0,0,0,1],"sum":11.000302}"#
        )
        let lines = histogram.metrics(name: "x", help: "").map {
            "\($0.suffix) \($0.labels.first?.1 ?? "-") \($0.value)"
        }
        #expect(lines.prefix(2) == ["_bucket 0.0001 1.0", "_bucket 0.00025 3.0"])
        #expect(
            lines.suffix(4) == [
                "_bucket 10 3.0", "_bucket +Inf 4.0", "_sum - 11.000302", "_count - 4.0",
            ]
        )
    }
}
