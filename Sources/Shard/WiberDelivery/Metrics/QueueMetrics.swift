import WiberBase
import WiberConsumer
import WiberShardContext

/// The series about the attempts of the queues that a node leads.
struct QueueMetrics {
    /// The maximum number of queues that get histograms, which take 30 series for each.
    private static let histogramsMax = 250

    private var failures: [Metric] = []
    private var waits: [Metric] = []
    private var runs: [Metric] = []
    /// Prometheus would refuse the same series for a second consumer of a queue.
    private var lastQueue: TopicName?

    /// All series, of which those with one name are adjacent.
    var all: [Metric] { failures + waits + runs }

    /// Adds the series of a queue, and ignores any other consumer.
    mutating func add(_ consumer: ConsumerRunner, of queue: TopicName) {
        guard let (starts, failed) = consumer.jobCounts, queue != lastQueue,
            let runTimes = DurationCounts.runTimes(of: consumer.dispatcher)
        else { return }
        lastQueue = queue
        let labels = queue.metricLabels(as: "queue")
        let failure = Metric.counter(
            "wiber_queue_failed_attempts_total",
            "Attempts of jobs that have failed, timed out or were terminated.",
            failed
        )
        failures.append(failure.labelled(labels))
        guard failures.count <= Self.histogramsMax else { return }
        waits += starts.waits.metrics(
            name: "wiber_queue_wait_seconds",
            help: "Time from when a job was stored or became due until its first attempt.",
            labels
        )
        runs += runTimes.metrics(
            name: "wiber_queue_run_seconds",
            help: "Time from the start of an attempt until its worker reported success or failure.",
            labels
        )
    }
}

extension DurationCounts {
    fileprivate func metrics(name: String, help: String, _ labels: [(String, String)]) -> [Metric] {
        Metric(name: name, help: help, kind: .histogram, labels: labels, value: 0)
            .series(bounds: Self.bounds, counts: counts, sumMicroseconds: sumMicroseconds)
    }
}
