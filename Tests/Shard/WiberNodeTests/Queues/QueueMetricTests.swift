import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@testable import WiberNode

@Suite("The metrics of a queue's health")
struct QueueMetricTests {
    /// Returns the samples of a scrape by their names, with the bound of a bucket.
    private func scrape(_ desk: JobDesk) throws -> [String: Double] {
        let core = try #require(desk.harness.machines[0].core)
        let samples = core.status.scrape().complete().map { metric in
            let bound = metric.labels.first { $0.0 == "le" }?.1 ?? ""
            return (metric.name + metric.suffix + bound, metric.value)
        }
        return Dictionary(samples) { $1 }
    }

    @Test func `waits, run times with renewed leases, and failures are counted`() throws {
        let desk = JobDesk()
        desk.add("a")
        desk.harness.run(for: .seconds(3))
        #expect(desk.pull())
        for _ in 0..<2 { desk.answer("+WPI", settling: .seconds(2)) }
        desk.answer("+ACK")
        desk.add("b", in: .retrying)
        let samples = try scrape(desk)
        for name in ["wiber_queue_wait_seconds", "wiber_queue_run_seconds"] {
            #expect(samples[name + "_bucket2.5"] == 1 && samples[name + "_bucket10"] == 2)
            #expect(samples[name + "_count"] == 2)
        }
        #expect(samples["wiber_queue_failed_attempts_total"] == 1)
    }

    @Test func `the lag is the age of the oldest unfinished message, also from disk`() throws {
        let first = JobDesk()
        first.add("a")
        first.harness.run(for: .seconds(3))
        #expect(try scrape(first)["wiber_consumer_lag_seconds"] ?? 0 >= 2)

        let desk = first.restarted()
        desk.harness.run(for: .seconds(1))
        _ = try scrape(desk)
        desk.harness.run(for: .seconds(1))
        #expect(try scrape(desk)["wiber_consumer_lag_seconds"] ?? 0 >= 2)
        desk.work(1)
        #expect(try scrape(desk)["wiber_consumer_lag_seconds"] == 0)
    }
}
