import WiberJetStream
package import WiberNodeClient

extension Bench {
    /// Creates streams one after another, and then deletes them unless `keeps` is set.
    ///
    /// - Throws: ``ClientError``
    package static func createStreams(
        _ servers: Servers,
        count: Int,
        replicas: Int,
        keeps: Bool,
        progress: BenchProgress = { _ in }
    ) throws -> [BenchResult] {
        let api = try BenchAPI(servers, name: "bench streams")
        let prefix = BenchAPI.newName()
        var created = 0
        return try cleaningUp {
            try timeEach(count, "streams", progress) { number in
                try api.createStream("\(prefix)-\(number)", replicas: replicas)
                created += 1
            }
        } with: {
            for number in 0..<created where !keeps {
                try api.call(Endpoint.streamDelete.path("\(prefix)-\(number)"))
            }
        }
    }

    /// Creates durable pull consumers on a new stream, one after another.
    ///
    /// Afterwards it deletes the stream, unless `keeps` is set.
    ///
    /// - Throws: ``ClientError``
    package static func createConsumers(
        _ servers: Servers,
        count: Int,
        replicas: Int,
        keeps: Bool,
        progress: BenchProgress = { _ in }
    ) throws -> [BenchResult] {
        let api = try BenchAPI(servers, name: "bench consumers")
        let stream = BenchAPI.newName()
        try api.createStream(stream, replicas: replicas)
        return try cleaningUp {
            try timeEach(count, "consumers", progress) { number in
                let settings = #""durable_name":"c\#(number)","ack_policy":"explicit""#
                try api.createConsumer("c\(number)", of: stream, settings)
            }
        } with: {
            if !keeps { try api.call(Endpoint.streamDelete.path(stream)) }
        }
    }

    /// Runs `body` and then `cleanUp`, even if `body` fails.
    static func cleaningUp(
        _ body: () throws -> BenchResult,
        with cleanUp: () throws -> Void
    ) throws -> [BenchResult] {
        let result = Result(catching: body)
        let cleaned = Result(catching: cleanUp)
        let results = [try result.get()]
        try cleaned.get()
        return results
    }

    private static func timeEach(
        _ count: Int,
        _ noun: String,
        _ progress: BenchProgress,
        _ create: (_ number: Int) throws -> Void
    ) throws -> BenchResult {
        var latencies = LatencyHistogram()
        let start = ContinuousClock.now
        for number in 0..<count {
            let took = try ContinuousClock().measure { try create(number) }
            latencies.record(nanoseconds: UInt64(max(0, took / .nanoseconds(1))))
            progress(number + 1)
        }
        return BenchResult(
            role: "creators",
            clients: 1,
            messages: count,
            size: 0,
            seconds: (.now - start) / .seconds(1),
            latencies: latencies,
            noun: noun
        )
    }
}
