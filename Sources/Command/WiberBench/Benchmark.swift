package import WiberNodeClient

/// Publishes one message repeatedly, as fast as the server acknowledges it.
package struct Benchmark {
    /// The counts so far.
    package private(set) var pipeline: PublishPipeline
    /// The time from each publish's flush to its reply.
    package private(set) var latencies = LatencyHistogram()
    private let request: [UInt8]
    private let messages: Int

    /// Creates a run; `request` is a complete `PUB` line, including its line ending.
    package init(_ line: LineClient, request: [UInt8], messages: Int, window: Int) {
        pipeline = PublishPipeline(line, window: window)
        self.request = request
        self.messages = messages
    }

    /// Publishes all messages.
    ///
    /// - Returns: the elapsed time in seconds.
    /// - Throws: ``ClientError``, also at the first refusal.
    package mutating func run(progress: (Int) -> Void) throws -> Double {
        let start = ContinuousClock.now
        while pipeline.stored < messages {
            while pipeline.sent < messages, !pipeline.isFull, pipeline.batchLength < 64 << 10 {
                pipeline.add(request)
            }
            try pipeline.flush()
            let replies = try pipeline.takeReady { span in
                latencies.record(nanoseconds: UInt64(max(0, span / .nanoseconds(1))))
            }
            if replies > 0 {
                progress(pipeline.stored)
            } else if pipeline.isFull || pipeline.sent == messages {
                pipeline.wait()
            }
            if let refusal = pipeline.firstRefusal {
                throw ClientError.failed(refusal.code, refusal.text)
            }
        }
        return (ContinuousClock.now - start) / .seconds(1)
    }
}

/// Reads single values out of the text of `/metrics`.
package enum MetricSample {
    /// The sum of all samples of `name`, whatever their labels; `nil` if there is none.
    package static func value(of name: String, in text: String) -> Double? {
        var sum: Double?
        for line in text.split(separator: "\n") where line.hasPrefix(name) {
            let rest = line.dropFirst(name.count)
            guard rest.first == " " || rest.first == "{",
                let value = rest.split(separator: " ").last.flatMap({ Double($0) })
            else { continue }
            sum = (sum ?? 0) + value
        }
        return sum
    }
}
